//! Checks the results that client processes return, so that a mistake in a client never counts
//! against its database.

use crate::feed;
use crate::generator::Invocation;
use quorate_checkers::final_phase::key_text;
use quorate_checkers::value::{APPLIED, Value};

const FAIL: &str = "if the operation had no effect, `type` must be `fail`";

/// The form of a value that an operation reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Number,
    /// `null` if there is nothing.
    NumberOrNull,
    List,
    /// `null` instead of an empty list.
    ListOrNull,
    /// Numbers by key.
    Map,
    /// The same, with `null` for an account that does not exist.
    Balances,
    /// The messages of a watch: `[[revision,[[key,value,revision],...]],...]`.
    Messages,
    Any,
}

impl Form {
    /// Returns the form of what the operation `f` of a workload reads.
    fn of(workload: &str, f: &str) -> Form {
        match workload {
            "register" | "queue" | "lock" | "session" | "wr" | "mini-txn" | "long-fork"
            | "write-skew" | "closed-predicate" | "lin-kv" | "txn-rw-register" => {
                Form::NumberOrNull
            }
            "append" | "txn-list-append" | "g-set" | "broadcast" => Form::ListOrNull,
            "set" | "g2" | "causal-reverse" => Form::List,
            "g-counter" | "pn-counter" | "monotonic" | "once" => Form::Number,
            "orders" if f == "drain" => Form::Number,
            "bank" => Form::Balances,
            "watch" => Form::Messages,
            _ => Form::Any,
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Form::Number => "a whole number",
            Form::NumberOrNull => "a whole number or null",
            Form::List => "a list of whole numbers",
            Form::ListOrNull => "a list of whole numbers or null",
            Form::Map | Form::Balances => "an object with a whole number for each key",
            Form::Messages => "[[revision,[[key,number,revision],...]],...]",
            Form::Any => "any value",
        }
    }

    fn fits(self, value: &Value) -> bool {
        let is_number = |value: &Value| value.as_int().is_some();
        match (self, value) {
            (Form::Any, _) | (Form::NumberOrNull | Form::ListOrNull, Value::Null) => true,
            (Form::Number | Form::NumberOrNull, value) => is_number(value),
            (Form::List | Form::ListOrNull, Value::List(items)) => items.iter().all(is_number),
            (Form::Map, Value::Map(pairs)) => pairs.iter().all(|(_, value)| is_number(value)),
            (Form::Balances, Value::Map(pairs)) => {
                pairs.iter().all(|(_, value)| Form::NumberOrNull.fits(value))
            }
            (Form::Messages, Value::List(messages)) => {
                let is_change = |change: &Value| {
                    matches!(change.as_list(), Some([Value::Str(_), value, Value::Int(_)])
                        if Form::NumberOrNull.fits(value))
                };
                messages.iter().all(|message| {
                    matches!(message.as_list(), Some([Value::Int(_), Value::List(changes)])
                        if changes.iter().all(is_change))
                })
            }
            _ => false,
        }
    }
}

/// Returns the result of a successful operation, given the value that a client process returned.
/// The error describes the value that was expected.
pub fn result(workload: &str, sent: &Invocation, returned: Option<Value>) -> Result<Value, String> {
    let is = |fits: &dyn Fn(&Value) -> bool| returned.as_ref().is_some_and(fits);
    let is_refused = || is(&|it| is_refusal(workload, sent, it));
    let is_unsuccessful = |row: &Value| row.get("success") == Some(&false.into());
    match (workload, sent.f.as_str()) {
        (_, f) if f != "request" && is(&|it| it.items_or_self().iter().any(is_unsuccessful)) => {
            return Err(format!("a result without `\"success\":false`; {FAIL}"));
        }
        ("feed", "append") if is_refused() => return Err(format!("null or a position; {FAIL}")),
        ("feed", _) => return Ok(feed::result(sent, returned.unwrap_or_default())?),
        ("once", "request") if is(&|it| it.has_error() || *it == false.into()) => {
            return Err(format!("an answer; {FAIL}"));
        }
        ("once", "request") => return Ok(returned.unwrap_or_default()),
        // Messages count from 1. With such a status, the drain would never end.
        ("queue", "dequeue") if is(&|it| it.as_int().is_some_and(|it| it < 1)) => {
            return Err("a message, or null if the queue is empty".into());
        }
        // The node has not seen the add yet. A plain `DELETE` returns no rows even if it has.
        ("set", "remove") if is_refused() && is(&|it| status(it) != "[]") => {
            return Ok(false.into());
        }
        _ => {}
    }
    let form = Form::of(workload, sent.f.as_str());
    let argument = &sent.value;
    let (fits, expected) = if (workload, sent.f.as_str()) == ("watch", "put") {
        let is_put =
            |it: &Value| matches!(it.as_list(), Some([Value::Int(_), put]) if put == argument);
        (is(&is_put), format!("[revision,{argument}]"))
    } else if is_transaction(argument) {
        let all_fit = |returned: &Value| {
            are_same(argument, returned)
                && returned.as_list().unwrap_or_default().iter().all(|op| has_form(form, op))
        };
        let (read, has_rows) = (form.describe(), workload == "closed-predicate");
        let rows = if has_rows { " and a map of rows for each `rp`" } else { "" };
        (is(&all_fit), format!("{argument} in the same order, with {read} for each `r`{rows}"))
    } else if argument.is_null() && sent.f.as_str() != "redrive"
        || ["watch", "echo", "place"].contains(&sent.f.as_str())
    {
        (is(&|returned| form.fits(returned)), form.describe().to_owned())
    } else if is(&Value::has_error) || is_refused() {
        (false, format!("{argument}; {FAIL}"))
    } else {
        return Ok(argument.clone());
    };
    returned.filter(|_| fits).ok_or(expected)
}

/// Checks whether a result says that a change had no effect: `false`, or for some, 0.
fn is_refusal(workload: &str, sent: &Invocation, returned: &Value) -> bool {
    let counts = match (workload, sent.f.as_str()) {
        ("lock", "write") | ("set", "remove") => true,
        (_, "cas" | "acquire" | "insert") => sent.value != Value::Int(0),
        ("feed", _) | (_, "transfer" | "enqueue" | "redrive" | "write" | "add") => false,
        _ => return false,
    };
    let status = status(returned);
    // PostgreSQL has the count in a tag, and its `RETURNING` gives no row.
    let is_zero = ["0", "[]", "update 0", "delete 0", "insert 0 0"].contains(&status.as_str());
    // The drivers of MongoDB and MySQL have it in a field.
    let has = |names: &str, n: i64| names.split(' ').any(|it| returned.get(it) == Some(&n.into()));
    let is_idle = has("matchedCount matched_count deletedCount deleted_count affectedRows", 0)
        || sent.f.as_str() == "remove" && has("modifiedCount modified_count", 0);
    // A bulk write returns all counts, and most of them are 0.
    let count = |it: &str| has(&format!("{it}Count {it}_count"), 1);
    let has_effect = || {
        ["inserted", "modified", "deleted", "upserted"].into_iter().any(count)
            || returned.get("upserted_id").is_some_and(|it| !it.is_null())
    };
    let is_zero = is_zero || is_idle && !has_effect();
    matches!(status.as_str(), "false" | "f") || counts && is_zero
}

/// Returns the text of a result, or of the only column of a row, in lower case.
fn status(value: &Value) -> String {
    let value = APPLIED.iter().find_map(|it| value.get(it)).unwrap_or(value);
    match (value.as_list(), value.as_map()) {
        (Some([only]), _) | (_, Some([(_, only)])) if value.get("error").is_none() => status(only),
        _ => key_text(value).to_lowercase(),
    }
}

/// Checks whether a value is a list of micro-operations, such as `["r",k,null]`.
fn is_transaction(value: &Value) -> bool {
    let is_one = |op: &Value| matches!(op.as_list(), Some([Value::Str(_), _, _]));
    value.as_list().is_some_and(|ops| !ops.is_empty() && ops.iter().all(is_one))
}

/// Checks that the returned micro-operations are those that were sent. Reads may have any result.
pub(crate) fn are_same(sent: &Value, returned: &Value) -> bool {
    let (Some(sent), Some(done)) = (sent.as_list(), returned.as_list()) else { return false };
    sent.len() == done.len() && sent.iter().zip(done).all(|(sent, done)| is_same(sent, done))
}

fn is_same(sent: &Value, returned: &Value) -> bool {
    match (sent.as_list(), returned.as_list()) {
        (Some([f, key, value]), Some([returned_f, returned_key, result])) => {
            let reads = ["r", "rp"].contains(&f.as_str().unwrap_or_default());
            // A delete that found no row is a read.
            let is_idle = (f.as_str(), returned_f.as_str()) == (Some("delete"), Some("r"));
            (f == returned_f || is_idle) && key == returned_key && (reads || value == result)
        }
        _ => false,
    }
}

fn has_form(form: Form, op: &Value) -> bool {
    match op.as_list() {
        Some([f, _, result]) if f.as_str() == Some("r") => form.fits(result),
        Some([f, _, result]) if f.as_str() == Some("rp") => Form::Map.fits(result),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Workload, operation and argument; then the returned value, and the result or what was
    /// expected instead.
    type Row<'a> = (&'a str, &'a str, &'a str, &'a str, Result<&'a str, &'a str>);

    const READ: &str = r#"[["r",1,null]]"#;
    const ANSWERS: [Row<'static>; 70] = [
        ("closed-predicate", "txn", r#"[["delete",1,null]]"#, READ, Ok(READ)),
        ("queue", "dequeue", "null", "0", Err("null if the queue is empty")),
        ("lock", "acquire", "3", "[]", Err("must be `fail`")),
        ("g2", "insert", "3", "[]", Err("must be `fail`")),
        ("set", "remove", "3", "[]", Err("must be `fail`")),
        ("once", "request", "1", r#"{"declined":false}"#, Ok(r#"{"declined":false}"#)),
        ("once", "request", "1", "false", Err("must be `fail`")),
        ("g-set", "read", "null", r#"["5"]"#, Err("a list of whole numbers")),
        ("lin-kv", "read", "null", r#""5""#, Err("a whole number")),
        ("orders", "drain", "null", r#""3""#, Err("a whole number")),
        ("orders", "drain", "null", "3", Ok("3")),
        ("register", "cas", "[1,2]", r#""0""#, Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#"{"swapped":false}"#, Err("must be `fail`")),
        ("lock", "acquire", "3", "[false]", Err("must be `fail`")),
        ("lock", "acquire", "3", r#""False""#, Err("must be `fail`")),
        ("feed", "append", "{}", r#"{"error":"busy"}"#, Err("position")),
        ("feed", "append", "{}", r#"{"applied":false}"#, Err("must be `fail`")),
        ("g2", "insert", "1", "0", Err("must be `fail`")),
        ("g2", "insert", "0", "0", Ok("0")),
        ("g2", "insert", "0", "[0]", Ok("0")),
        ("queue", "enqueue", "1", "[false]", Err("must be `fail`")),
        ("register", "cas", "[1,2]", "0", Err("must be `fail`")),
        ("register", "cas", "[1,2]", "[]", Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#""UPDATE 0""#, Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#"{"matchedCount":0,"n":0}"#, Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#"{"success":false,"v":3}"#, Err("must be `fail`")),
        ("lock", "acquire", "1", r#"{"matchedCount":0,"upsertedCount":1}"#, Ok("1")),
        ("lock", "acquire", "1", r#"{"modifiedCount":1,"deletedCount":0}"#, Ok("1")),
        ("set", "remove", "1", r#"{"modifiedCount":0,"deletedCount":1}"#, Ok("1")),
        ("set", "remove", "1", r#"{"matchedCount":1,"modifiedCount":0}"#, Ok("false")),
        ("g2", "insert", "1", r#""INSERT 0 1""#, Ok("1")),
        ("set", "remove", "1", r#""Changed: 1  Warnings: 0""#, Ok("1")),
        ("g2", "insert", "1", "false", Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#"{"[applied]":false,"v":3}"#, Err("must be `fail`")),
        ("lock", "acquire", "1", r#"{"error":"busy"}"#, Err("must be `fail`")),
        ("queue", "enqueue", "1", "false", Err("must be `fail`")),
        ("register", "cas", "[1,2]", "false", Err("must be `fail`")),
        ("lock", "acquire", "1", "false", Err("must be `fail`")),
        ("lock", "write", "3", "false", Err("must be `fail`")),
        ("once", "request", "1", r#"{"error":"busy"}"#, Err("must be `fail`")),
        ("register", "cas", "[1,2]", "[[false,3]]", Err("must be `fail`")),
        ("register", "cas", "[1,2]", r#"[{"error":"busy"}]"#, Err("must be `fail`")),
        ("queue", "redrive", "null", "false", Err("must be `fail`")),
        ("echo", "echo", "1", "2", Ok("2")),
        ("bank", "read", "null", r#"{"0":null}"#, Ok(r#"{"0":null}"#)),
        ("register", "read", "null", "17", Ok("17")),
        ("register", "read", "null", "null", Ok("null")),
        ("register", "read", "null", "\"17\"", Err("a whole number or null")),
        ("register", "read", "null", "17.5", Err("a whole number or null")),
        ("register", "read", "null", "[17]", Err("a whole number or null")),
        ("register", "write", "17", "null", Ok("17")),
        ("register", "cas", "[1,2]", "null", Ok("[1,2]")),
        ("set", "read", "null", "[1,2]", Ok("[1,2]")),
        ("set", "read", "null", "null", Err("a list of whole numbers")),
        ("pn-counter", "read", "null", "null", Err("a whole number")),
        ("bank", "read", "null", r#"{"0":98}"#, Ok(r#"{"0":98}"#)),
        ("bank", "read", "null", "[98]", Err("an object")),
        ("append", "txn", READ, r#"[["r",1,[5]]]"#, Ok(r#"[["r",1,[5]]]"#)),
        ("append", "txn", READ, r#"[["r",1,["5"]]]"#, Err("whole numbers")),
        ("wr", "txn", r#"[["w",1,5]]"#, "null", Err("in the same order")),
        (
            "wr",
            "txn",
            r#"[["w",2,5],["r",1,null]]"#,
            r#"[["r",1,null],["w",2,5]]"#,
            Err("in the same order"),
        ),
        ("watch", "put", r#"[["k",1]]"#, r#"[7,[["k",1]]]"#, Ok(r#"[7,[["k",1]]]"#)),
        ("watch", "put", r#"[["k",1]]"#, "null", Err("[revision,")),
        ("lock", "acquire", "3", "0", Err("must be `fail`")),
        ("register", "write", "3", "false", Err("must be `fail`")),
        ("lock", "write", "3", "0", Err("must be `fail`")),
        ("set", "remove", "3", "false", Ok("false")),
        ("set", "remove", "3", r#"{"error":0}"#, Ok("3")),
        ("watch", "watch", "3", "null", Err("[[revision,")),
        ("watch", "watch", "3", r#"[[3,[["k","1",3]]]]"#, Err("[key,number,")),
    ];

    #[test]
    fn results_have_the_form_that_the_workload_needs() {
        let json = |text: &str| Value::from_json(text).unwrap();
        for (workload, f, sent, returned, expected) in ANSWERS {
            let sent = Invocation::new(f).value(json(sent));
            match (result(workload, &sent, Some(json(returned))), expected) {
                (Ok(value), Ok(expected)) => assert_eq!(value, json(expected)),
                (Err(why), Err(part)) => assert!(why.contains(part), "{why}"),
                (got, _) => panic!("{workload} {returned}: {got:?}"),
            }
        }
        assert_eq!(result("register", &Invocation::new("write").value(5), None), Ok(5.into()));
        let missing = result("register", &Invocation::new("read"), None);
        assert!(missing.is_err(), "not the same as null");
    }
}
