//! Unique identifiers: no identifier may be generated twice.

use super::{Findings, results};
use crate::history::{History, OpView};
use crate::linearizable::describe::describe;
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::BTreeMap;

/// Checks whether no identifier is generated twice for one key.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("unique-ids").only(history, &["generate"]);
    let mut first: BTreeMap<(Option<&Value>, &Value), OpView<'_>> = BTreeMap::new();
    for (op, id) in results(history.ops(), "generate") {
        // Maelstrom records the whole body of the reply.
        let is_body = id.get("type").and_then(Value::as_str) == Some("generate_ok");
        let id = if is_body { id.get("id").unwrap_or(&Value::Null) } else { id };
        let earlier = *first.entry((op.key(), id)).or_insert(op);
        if is_blank(id) || id.has_error() {
            findings.undecided(|| format!("the generate at event {} has no id", op.invoke.index));
        } else if earlier.position != op.position {
            findings.add("duplicate-id", [earlier, op], || {
                let [one, other] = [earlier, op].map(|op| describe(&op));
                format!("The id {id} was generated twice: by {one} and by {other}.")
            });
        }
    }
    findings.report(results(history.ops(), "generate").count(), "no id was generated")
}

fn is_blank(id: &Value) -> bool {
    let fields = id.as_map().map(|fields| fields.iter().all(|field| is_blank(&field.1)));
    let items = id.as_items().map(|items| items.iter().all(is_blank));
    fields
        .or(items)
        .unwrap_or(matches!(id, Value::Null | Value::Bool(_)) || id.as_str() == Some(""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history_of, kinds};
    use crate::verdict::Valid;

    #[test]
    fn duplicate_ids_are_reported() {
        let report = |ids: &[&str]| {
            let pair =
                |id: &&str| ["0 invoke generate - null".into(), format!("0 ok generate - {id}")];
            check(&history_of(ids.iter().flat_map(pair)))
        };
        // These two numbers are equal as doubles.
        let large =
            ["340282366920938463463374607431768211455", "340282366920938463463374607431768211454"];
        assert_eq!(report(&large).valid, Valid::True);
        assert_eq!(report(&["1", "\"1\"", "[1]"]).valid, Valid::True);
        assert_eq!(kinds(&report(&["[1,\"a\"]", "7", "[1,\"a\"]"])), ["duplicate-id"]);
        assert_eq!(report(&[]).valid, Valid::Unknown);
    }
}
