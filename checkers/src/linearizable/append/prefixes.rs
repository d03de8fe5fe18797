//! The model of a list whose reads are known in advance.
//!
//! A list that no read begins with explains no read, whatever is appended to it. So all such lists
//! are one state, and a search does not try the orders of appends that nobody saw.

use crate::model::{AppendList, Effect, ListInput, ListOutput, Model};
use crate::value::Value;
use std::ops::Range;

/// The lists that were read, sorted.
pub(super) struct ReadPrefixes<'a>(pub(super) Vec<&'a [Value]>);

/// A list, as the reads that begin with it and its length. Both are empty if there is no such read.
type Prefix = (Range<usize>, usize);

impl ReadPrefixes<'_> {
    /// Returns the elements of a list, if a read begins with it.
    pub(super) fn elements(&self, (reads, length): &Prefix) -> Option<&[Value]> {
        Some(&self.0[reads.clone()].first()?[..*length])
    }

    fn append(&self, (reads, length): Prefix, element: &Value) -> Prefix {
        let (first, reads) = (reads.start, &self.0[reads]);
        let start = reads.partition_point(|it| it.get(length) < Some(element));
        let end = reads.partition_point(|it| it.get(length) <= Some(element));
        if start < end { (first + start..first + end, length + 1) } else { (0..0, 0) }
    }
}

impl Model for ReadPrefixes<'_> {
    type State = Prefix;
    type Input = ListInput<Value>;
    type Output = ListOutput<Value>;
    type Next = Option<Prefix>;

    fn initial(&self) -> Prefix {
        (0..self.0.len(), 0)
    }

    fn step(&self, list: &Prefix, input: &Self::Input, seen: Option<&Self::Output>) -> Self::Next {
        match (input, seen) {
            (ListInput::Append(element), _) => Some(self.append(list.clone(), element)),
            (ListInput::Write(all), _) => {
                Some(all.iter().fold(self.initial(), |a, b| self.append(a, b)))
            }
            (_, Some(ListOutput::Seen(seen))) if self.elements(list) != Some(seen) => None,
            (ListInput::Read, _) => Some(list.clone()),
        }
    }

    fn effect(&self, input: &Self::Input, output: Option<&Self::Output>) -> Effect {
        AppendList::new().effect(input, output)
    }
}
