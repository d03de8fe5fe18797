//! Containers: queues, stacks, priority queues, and queues without an order.

use super::{Effect, Model};
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::ops::Range;

/// The operations of a container.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ContainerInput<V> {
    /// Adds an item.
    Add(V),
    /// Removes the next item.
    Take,
    /// Reads the next item without removing it.
    Peek,
}

/// The results of container operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ContainerOutput<V> {
    /// The item was added.
    Added,
    /// The next item; `None` if the container is empty.
    Item(Option<V>),
}

/// Defines a container whose state is the list of its items. Containers differ only in the position
/// at which an item is added, and in the positions of the items that can be taken next.
macro_rules! container {
    ($about:literal, $name:ident<V: $bound:ident>, $position:expr, $next:expr) => {
        #[doc = $about]
        #[derive(Clone, Copy, Debug, Default)]
        pub struct $name<V>(PhantomData<fn(V)>);

        impl<V> $name<V> {
            /// Returns the model of this container, which is initially empty.
            pub fn new() -> Self {
                Self(PhantomData)
            }
        }

        impl<V: Clone + $bound + Hash + Debug + Send + Sync> Model for $name<V> {
            type State = Vec<V>;
            type Input = ContainerInput<V>;
            type Output = ContainerOutput<V>;
            type Next = Vec<Vec<V>>;

            fn initial(&self) -> Vec<V> {
                Vec::new()
            }

            fn step(
                &self,
                items: &Vec<V>,
                input: &Self::Input,
                output: Option<&Self::Output>,
            ) -> Self::Next {
                step(items, input, output, $position, $next)
            }

            fn effect(&self, input: &Self::Input, output: Option<&Self::Output>) -> Effect {
                let was_empty = matches!(output, Some(ContainerOutput::Item(None)));
                let observes = was_empty || *input == ContainerInput::Peek;
                if observes { Effect::Observes } else { Effect::Updates }
            }

            fn state_bytes(&self, items: &Vec<V>) -> usize {
                size_of_val(items) + items.len() * size_of::<V>()
            }
        }
    };
}

container!("A queue: first in, first out.", Queue<V: Eq>, at_end, |_| 0..1);
container!("A stack: last in, first out.", Stack<V: Eq>, at_end, |len| len - 1..len);
container!("A queue with the greatest first.", PriorityQueue<V: Ord>, sorted, |len| len - 1..len);
container!("A queue without an order.", UnorderedQueue<V: Ord>, sorted, |len| 0..len);

fn at_end<V>(items: &[V], _: &V) -> usize {
    items.len()
}

fn sorted<V: Ord>(items: &[V], item: &V) -> usize {
    items.partition_point(|other| other <= item)
}

/// Returns the possible items after a call. `next` gets the number of items, which is not 0.
fn step<V: Clone + Eq>(
    items: &[V],
    input: &ContainerInput<V>,
    output: Option<&ContainerOutput<V>>,
    position: fn(&[V], &V) -> usize,
    next: fn(usize) -> Range<usize>,
) -> Vec<Vec<V>> {
    // Without an output, the call can have found anything.
    let found = |next: Option<&V>| match output {
        Some(ContainerOutput::Item(item)) => item.as_ref() == next,
        other => other.is_none(),
    };
    let candidates = || next(items.len()).filter(|at| found(items.get(*at)));
    match input {
        ContainerInput::Add(_) if matches!(output, Some(ContainerOutput::Item(_))) => Vec::new(),
        ContainerInput::Add(item) => {
            let (before, after) = items.split_at(position(items, item));
            vec![[before, std::slice::from_ref(item), after].concat()]
        }
        _ if items.is_empty() => Vec::from_iter(found(None).then(Vec::new)),
        ContainerInput::Peek => candidates().take(1).map(|_| items.to_vec()).collect(),
        ContainerInput::Take => {
            let mut taken: Vec<usize> = candidates().collect();
            taken.dedup_by_key(|at| &items[*at]);
            taken.into_iter().map(|at| [&items[..at], &items[at + 1..]].concat()).collect()
        }
    }
}
