//! Containers: queues, stacks, priority queues, and queues without an order.

use super::Model;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;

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

/// A queue: first in, first out.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queue<V>(std::marker::PhantomData<fn(V)>);

/// A stack: last in, first out.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stack<V>(std::marker::PhantomData<fn(V)>);

/// A priority queue: the greatest item first.
#[derive(Clone, Copy, Debug, Default)]
pub struct PriorityQueue<V>(std::marker::PhantomData<fn(V)>);

/// A queue that returns its items in any order.
#[derive(Clone, Copy, Debug, Default)]
pub struct UnorderedQueue<V>(std::marker::PhantomData<fn(V)>);

impl<V> UnorderedQueue<V> {
    /// Returns the model of a queue without an order.
    pub fn new() -> UnorderedQueue<V> {
        UnorderedQueue(std::marker::PhantomData)
    }
}

impl<V> Queue<V> {
    /// Returns the model of a queue.
    pub fn new() -> Queue<V> {
        Queue(std::marker::PhantomData)
    }
}

impl<V> Stack<V> {
    /// Returns the model of a stack.
    pub fn new() -> Stack<V> {
        Stack(std::marker::PhantomData)
    }
}

impl<V> PriorityQueue<V> {
    /// Returns the model of a priority queue.
    pub fn new() -> PriorityQueue<V> {
        PriorityQueue(std::marker::PhantomData)
    }
}

/// Returns the state `after` an item was taken or read, or `None` if `output` is not the `next`
/// item. Without an output, the call is always possible.
fn state_after<V: PartialEq, S>(
    next: Option<&V>,
    output: Option<&ContainerOutput<V>>,
    after: impl FnOnce() -> S,
) -> Option<S> {
    let possible = match output {
        Some(ContainerOutput::Item(item)) => item.as_ref() == next,
        Some(ContainerOutput::Added) => false,
        None => true,
    };
    possible.then(after)
}

/// Implements [`Model`] for a container whose state is the list of its items, in the order in which
/// they were added. `$next` returns the next item to take, and `$at` its position.
macro_rules! listed {
    ($pool:ident, $next:ident, $at:expr) => {
        impl<V: Clone + Eq + Hash + Debug + Send + Sync> Model for $pool<V> {
            type State = Vec<V>;
            type Input = ContainerInput<V>;
            type Output = ContainerOutput<V>;
            type Next = Option<Vec<V>>;

            fn initial(&self) -> Vec<V> {
                Vec::new()
            }

            fn step(
                &self,
                state: &Vec<V>,
                input: &ContainerInput<V>,
                output: Option<&ContainerOutput<V>>,
            ) -> Option<Vec<V>> {
                match (input, output) {
                    (ContainerInput::Add(item), Some(ContainerOutput::Added) | None) => {
                        Some([state, std::slice::from_ref(item)].concat())
                    }
                    (ContainerInput::Add(_), Some(ContainerOutput::Item(_))) => None,
                    (ContainerInput::Take, _) => state_after(state.$next(), output, || {
                        let mut items = state.clone();
                        if !items.is_empty() {
                            items.remove($at(&items));
                        }
                        items
                    }),
                    (ContainerInput::Peek, _) => {
                        state_after(state.$next(), output, || state.clone())
                    }
                }
            }

            fn effect(
                &self,
                input: &ContainerInput<V>,
                output: Option<&ContainerOutput<V>>,
            ) -> super::Effect {
                observes(input, output)
            }

            fn state_bytes(&self, state: &Vec<V>) -> usize {
                size_of::<Vec<V>>() + state.len() * size_of::<V>()
            }
        }
    };
}

listed!(Queue, first, |_: &Vec<V>| 0);
listed!(Stack, last, |items: &Vec<V>| items.len() - 1);

/// Returns the effect of a call. Reading an item does not change the state, and neither does
/// taking one from an empty container.
fn observes<V>(input: &ContainerInput<V>, output: Option<&ContainerOutput<V>>) -> super::Effect {
    match (input, output) {
        (ContainerInput::Peek, _) | (ContainerInput::Take, Some(ContainerOutput::Item(None))) => {
            super::Effect::Observes
        }
        _ => super::Effect::Updates,
    }
}

impl<V: Clone + Ord + Hash + Debug + Send + Sync> Model for PriorityQueue<V> {
    /// The number of copies of each item.
    type State = BTreeMap<V, u32>;
    type Input = ContainerInput<V>;
    type Output = ContainerOutput<V>;
    type Next = Option<BTreeMap<V, u32>>;

    fn initial(&self) -> BTreeMap<V, u32> {
        BTreeMap::new()
    }

    fn step(
        &self,
        state: &BTreeMap<V, u32>,
        input: &ContainerInput<V>,
        output: Option<&ContainerOutput<V>>,
    ) -> Option<BTreeMap<V, u32>> {
        let greatest = state.last_key_value().map(|(item, _)| item);
        match (input, output) {
            (ContainerInput::Add(item), Some(ContainerOutput::Added) | None) => {
                let mut items = state.clone();
                *items.entry(item.clone()).or_default() += 1;
                Some(items)
            }
            (ContainerInput::Add(_), Some(ContainerOutput::Item(_))) => None,
            (ContainerInput::Take, _) => state_after(greatest, output, || {
                let mut items = state.clone();
                if let Some(mut entry) = items.last_entry() {
                    *entry.get_mut() -= 1;
                    if *entry.get() == 0 {
                        entry.remove();
                    }
                }
                items
            }),
            (ContainerInput::Peek, _) => state_after(greatest, output, || state.clone()),
        }
    }

    fn effect(
        &self,
        input: &ContainerInput<V>,
        output: Option<&ContainerOutput<V>>,
    ) -> super::Effect {
        observes(input, output)
    }

    fn state_bytes(&self, state: &BTreeMap<V, u32>) -> usize {
        size_of_val(state) + state.len() * (size_of::<V>() + 8)
    }
}

impl<V: Clone + Ord + Hash + Debug + Send + Sync> Model for UnorderedQueue<V> {
    /// The items, sorted.
    type State = Vec<V>;
    type Input = ContainerInput<V>;
    type Output = ContainerOutput<V>;
    type Next = Vec<Vec<V>>;

    fn initial(&self) -> Vec<V> {
        Vec::new()
    }

    fn step(
        &self,
        state: &Vec<V>,
        input: &ContainerInput<V>,
        output: Option<&ContainerOutput<V>>,
    ) -> Vec<Vec<V>> {
        let without = |at: usize| [&state[..at], &state[at + 1..]].concat();
        match (input, output) {
            (ContainerInput::Add(item), Some(ContainerOutput::Added) | None) => {
                let at = state.partition_point(|other| other <= item);
                vec![[&state[..at], std::slice::from_ref(item), &state[at..]].concat()]
            }
            (ContainerInput::Add(_), Some(ContainerOutput::Item(_)))
            | (_, Some(ContainerOutput::Added)) => Vec::new(),
            (_, Some(ContainerOutput::Item(None))) => {
                Vec::from_iter(state.is_empty().then(Vec::new))
            }
            (ContainerInput::Take, Some(ContainerOutput::Item(Some(item)))) => {
                state.binary_search(item).map(without).into_iter().collect()
            }
            (ContainerInput::Peek, Some(ContainerOutput::Item(Some(item)))) => {
                Vec::from_iter(state.contains(item).then(|| state.clone()))
            }
            (ContainerInput::Take, None) if !state.is_empty() => {
                let mut next: Vec<Vec<V>> = (0..state.len()).map(without).collect();
                next.dedup();
                next
            }
            (ContainerInput::Take | ContainerInput::Peek, None) => vec![state.clone()],
        }
    }

    fn effect(
        &self,
        input: &ContainerInput<V>,
        output: Option<&ContainerOutput<V>>,
    ) -> super::Effect {
        observes(input, output)
    }

    fn state_bytes(&self, state: &Vec<V>) -> usize {
        size_of_val(state) + state.len() * size_of::<V>()
    }
}
