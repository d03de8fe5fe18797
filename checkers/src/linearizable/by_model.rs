//! Checks keys by the search, if no special algorithm decides them.

use super::Explanation;
use super::call::Call;
use super::failure;
use super::key::{Algorithm, KeyContext, KeyReport};
use super::options::Unknown;
use super::search::search;
use crate::history::{EventType, KeyGroup, OpView};
use crate::model::Model;
use serde_json::Value as Json;

/// The input and output of an operation, in the types of a model.
pub(crate) type InputOutput<M> = (<M as Model>::Input, Option<<M as Model>::Output>);

/// The calls of a model, each with the position of its operation among those of the key.
pub(crate) struct ModelCalls<M: Model> {
    pub(crate) calls: Vec<Call<M::Input, M::Output>>,
    pub(crate) ops: Vec<u32>,
}

/// Checks a key by the search. `read` converts an operation, or returns `None` if it cannot matter;
/// `state` formats a state.
pub(crate) fn check_as<'a, M: Model>(
    context: &mut KeyContext<'a, '_>,
    model: &M,
    read: impl FnMut(&OpView<'a>) -> Result<Option<InputOutput<M>>, Unknown>,
    state: impl Fn(&M::State) -> Json,
) -> Result<KeyReport, Unknown> {
    Ok(ModelCalls::of(&context.group, read)?.search(context, model, state))
}

impl<M: Model> ModelCalls<M> {
    pub(crate) fn new() -> Self {
        ModelCalls { calls: Vec::new(), ops: Vec::new() }
    }

    /// Converts the operations of a key. `read` returns `None` for operations that cannot matter.
    pub(crate) fn of<'a>(
        group: &KeyGroup<'a>,
        mut read: impl FnMut(&OpView<'a>) -> Result<Option<InputOutput<M>>, Unknown>,
    ) -> Result<Self, Unknown> {
        let mut this = Self::new();
        for (at, op) in group.ops().enumerate() {
            if let Some(call) = read(&op)? {
                this.push(group, at as u32, call);
            }
        }
        Ok(this)
    }

    /// Adds the operation at this position of the key. If it crashed, the output is ignored.
    pub(crate) fn push(&mut self, group: &KeyGroup<'_>, at: u32, (input, output): InputOutput<M>) {
        let (invoke, complete) = interval(group, at);
        let (invoke, complete) = (u64::from(invoke), complete.map(u64::from));
        self.calls.push(Call { process: 0, input, output: complete.and(output), invoke, complete });
        self.ops.push(at);
    }

    /// Checks the calls by the search.
    pub(crate) fn search(
        &self,
        context: &mut KeyContext<'_, '_>,
        model: &M,
        state: impl Fn(&M::State) -> Json,
    ) -> KeyReport {
        let found = self.explain(context, model);
        let op = |call: usize| context.op(self.ops[call] as usize);
        let anomaly = found.failure.map(|why| failure::anomaly(&context.group, &why, op, state));
        KeyReport { outcome: found.outcome, algorithm: Algorithm::Search, anomaly }
    }

    /// Returns the verdict of the search, with its evidence in terms of calls.
    pub(crate) fn explain(
        &self,
        context: &mut KeyContext<'_, '_>,
        model: &M,
    ) -> Explanation<M::State> {
        let deadline = |at: &u32| context.deadline(*at as usize).map(u64::from);
        let deadlines: Vec<Option<u64>> = self.ops.iter().map(deadline).collect();
        search(model, &self.calls, &deadlines, &mut context.meter, true)
    }
}

/// Returns the indices of the events at which the operation at this position of a key began and
/// ended. It has no end if its outcome is unknown.
pub(crate) fn interval(group: &KeyGroup<'_>, at: u32) -> (u32, Option<u32>) {
    let op = group.history().op(group.positions[at as usize] as usize);
    let end = op.complete.filter(|_| op.outcome != EventType::Info);
    (op.invoke.index.0, end.map(|event| event.index.0))
}

/// Describes an operation that a model does not have.
pub(crate) fn unsupported(op: &OpView<'_>, object: &str) -> Unknown {
    let (f, input, index) = (op.f(), op.input(), op.invoke.index);
    let advice = match f.as_str() {
        "drain" => "; check it with --workload queue",
        "init" => "; record it as a write",
        _ => "",
    };
    Unknown::Input(format!(
        "`{f} {input}` at index {index} is not an operation of {object}{advice}"
    ))
}

/// Describes an operation with an invalid argument.
pub(crate) fn malformed_input(op: &OpView<'_>, expected: &str) -> Unknown {
    let (f, index) = (op.f(), op.invoke.index);
    Unknown::Input(format!("the {f} at index {index} has the value {}, not {expected}", op.input()))
}

/// Describes an operation with an invalid result.
pub(crate) fn malformed_output(op: &OpView<'_>, expected: &str) -> Unknown {
    let (f, index, end) = (op.f(), op.invoke.index, op.complete.unwrap_or(op.invoke));
    let (at, value) = (end.index, end.value());
    Unknown::Input(format!(
        "the {f} at index {index} was answered at index {at} with {value}, not with {expected}"
    ))
}
