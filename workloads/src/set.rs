//! The set workload: unique elements are added to sets, and each set is read on every node at the
//! end. Acknowledged elements must then be everywhere, and removed ones nowhere.
//!
//! Sets are filled one after another, so that reads stay small. All clients add to the same set,
//! which shows how concurrent writers affect each other in stores that write whole sets. With
//! `type=or-set`, elements are also removed: only those whose add was acknowledged, once each,
//! and they are never added again. So if a removed element returns, the store brought it back.

use crate::generator::source::RoundRobin;
use crate::generator::{Context, Generator, Invocation, Next};
use crate::options::{OptionError, OptionSpec, Options};
use crate::store::{Object, Store};
use crate::workload::Constructed;
use quorate_checkers::history::{Event, EventType};
use quorate_checkers::value::Value;
use quorate_targets::api::store::SetKind;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;

const TYPE: OptionSpec = OptionSpec::new("type", "g-set", "g-set, or or-set with removes");
const ADDS_PER_KEY: OptionSpec =
    OptionSpec::new("adds-per-key", "50", "elements added to a set before the next set begins");
const ADD: OptionSpec = OptionSpec::new("add", "5", "weight of adds");
const READ: OptionSpec = OptionSpec::new("read", "1", "weight of reads");
const REMOVE: OptionSpec = OptionSpec::new("remove", "2", "weight of removes, in an or-set");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[TYPE, ADDS_PER_KEY, ADD, READ, REMOVE];

/// The number of elements that are remembered for removal.
const REMEMBERED_MAX: usize = 100;

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let kind = options.choice(&TYPE, [("g-set", SetKind::GSet), ("or-set", SetKind::OrSet)])?;
    let remove = if kind == SetKind::OrSet { options.weight(&REMOVE)? } else { 0 };
    let weights = [options.weight(&ADD)?, options.weight(&READ)?, remove];
    if weights[0] == 0 {
        return Err(OptionError("the weight `add` is 0: there would be nothing to read".into()));
    }
    let load = Load {
        adds_per_key: options.number(&ADDS_PER_KEY, 1, u64::MAX)?,
        weights,
        rng: seed.stream("main"),
        added: 0,
        turn: RoundRobin::default(),
        removable: VecDeque::new(),
    };
    Ok(Box::new(Store::new(Object::Set(kind), load, nodes)))
}

fn key_name(number: u64) -> String {
    format!("s{number}")
}

/// The generator of the main phase, which never ends.
#[derive(Clone, Debug)]
struct Load {
    adds_per_key: u64,
    weights: [u32; 3],
    rng: ChaCha8Rng,
    /// The number of elements that were added to all sets, which is also the last element.
    added: u64,
    turn: RoundRobin,
    /// Elements whose add was acknowledged, with their keys.
    removable: VecDeque<(Value, Value)>,
}

impl Load {
    fn draw(&mut self) -> Invocation {
        let [add, read, remove] = self.weights;
        let drawn = self.rng.random_range(0..add + read + remove);
        if drawn < add || (self.added == 0 && drawn < add + read) {
            return self.add();
        }
        if drawn < add + read {
            return Invocation::new("read").key(key_name((self.added - 1) / self.adds_per_key));
        }
        let place = self.rng.random_range(0..self.removable.len().max(1));
        match self.removable.remove(place) {
            Some((key, element)) => Invocation::new("remove").key(key).value(element),
            None => self.add(),
        }
    }

    fn add(&mut self) -> Invocation {
        let key = key_name(self.added / self.adds_per_key);
        self.added += 1;
        Invocation::new("add").key(&*key).value(self.added as i64)
    }
}

impl Generator for Load {
    fn next(&mut self, _: &Context<'_>, allowed: &[usize]) -> Next {
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        Next::Op { thread, invocation: self.draw() }
    }

    fn update(&mut self, _: &Context<'_>, _: usize, event: &Event) {
        if self.weights[2] == 0 || event.kind != EventType::Ok || event.f.as_str() != "add" {
            return;
        }
        let key = event.key.clone().unwrap_or_default();
        self.removable.push_back((key, event.value.clone()));
        self.removable.retain_back(REMEMBERED_MAX);
    }
}
