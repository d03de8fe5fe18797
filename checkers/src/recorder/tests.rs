//! Tests of the recorded events, of the meaning of results, and of the messages of failed
//! assertions.

use super::*;
use crate::history::jsonl;

fn lines(recorder: &Recorder) -> Vec<String> {
    let mut text = Vec::new();
    jsonl::write(&mut text, recorder.history().events()).unwrap();
    let text = String::from_utf8(text).unwrap().replace("\"time\":0,", "");
    text.lines().map(str::to_owned).collect()
}

/// Returns the message of the panic.
fn failure(check: impl FnOnce()) -> String {
    let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(check)).unwrap_err();
    *panicked.downcast::<String>().unwrap()
}

#[test]
fn return_values_become_results() {
    let recorder = Recorder::new();
    recorder.cas("x", 1, 2).ok(false);
    recorder.cas("x", 1, 2).ok(true);
    recorder.read("x").ok(Some(2_u32));
    recorder.invoke("add", 7_u64).ok(true);
    recorder.invoke("dequeue", 100).ok(None::<i32>);
    let completions: Vec<String> = lines(&recorder).into_iter().skip(1).step_by(2).collect();
    let expected = [
        r#"{"index":1,"process":0,"type":"fail","f":"cas","key":"x","value":[1,2],"error":["precondition-failed"]}"#,
        r#"{"index":3,"process":0,"type":"ok","f":"cas","key":"x","value":[1,2]}"#,
        r#"{"index":5,"process":0,"type":"ok","f":"read","key":"x","value":2}"#,
        r#"{"index":7,"process":0,"type":"ok","f":"add","value":[7,true]}"#,
        r#"{"index":9,"process":0,"type":"ok","f":"dequeue","value":null}"#,
    ];
    assert_eq!(completions, expected);
}

#[test]
fn processes_are_reused_except_after_info() {
    let one = Recorder::new();
    let other = one.clone();
    let processes = |recorder: &Recorder| -> Vec<String> {
        recorder.history().events().iter().map(|event| event.process().to_string()).collect()
    };
    let (first, second) = (one.write("x", 1), one.write("x", 2));
    let third = other.read("x");
    first.ok(());
    second.info();
    third.fail();
    drop(one.read("x"));
    one.read("x").ok(());
    assert_eq!(processes(&one), ["0", "1", "2", "0", "1", "2", "0", "0", "3", "3"]);
}

#[test]
fn dropped_operation_may_have_taken_effect() {
    let recorder = Recorder::new();
    let cancelled = std::panic::catch_unwind(|| {
        let _write = recorder.write("x", 1);
        panic!("on purpose");
    });
    assert!(cancelled.is_err());
    recorder.read("x").ok(1);
    recorder.assert_linearizable();
    let open = recorder.begin();
    open.write("y", 1);
    assert!(lines(&recorder)[4].ends_with(r#""f":"txn","value":[["w","y",1]]}"#));
}

#[test]
fn stale_read_is_shown_with_the_writes_that_contradict_it() {
    let recorder = Recorder::new();
    for n in 0..100 {
        recorder.write("x", n).ok(());
        recorder.read("x").ok(if n == 60 { 59 } else { n });
    }
    let message = failure(|| recorder.assert_linearizable());
    let timeline = "
  client 0  write x 59   |--|
  client 0  write x 60         |--|
  client 0  read x → 59              |--|

Shown by 3 of 200 operations.";
    let sentence = "A read of x returned 59, but 60 had been written before.";
    assert!(message.contains(sentence), "{message}");
    assert!(message.ends_with(timeline), "{message}");
}

#[test]
fn isolation_violation_shows_its_transactions() {
    let recorder = Recorder::new();
    let replace = |seen: i64, value: i64| {
        let transaction = recorder.begin();
        transaction.read("x", Some(seen).filter(|seen| *seen > 0));
        transaction.write("x", value);
        transaction.ok();
    };
    (0..60).for_each(|n| replace(n, n + 1));
    replace(49, 100);
    let message = failure(|| recorder.assert_model("snapshot-isolation"));
    let timeline = "
  client 0  txn r x 49, w x 50   |--|
  client 0  txn r x 49, w x 100        |--|

Shown by 2 of 61 operations.";
    let head = "the recorded history violates snapshot-isolation\n\n(r x 49, w x 50)";
    assert!(message.starts_with(head), "{message}");
    assert!(message.ends_with(timeline), "{message}");
}

#[test]
fn objects_accept_the_return_values_of_their_methods() {
    let right = |calls: &[(&str, Value, Value)]| {
        let recorder = Recorder::new();
        for (f, input, answer) in calls {
            recorder.invoke(f, input.clone()).ok(answer.clone());
        }
        recorder.check().valid == Valid::True
    };
    let (none, yes, no) = (Value::Null, Value::Bool(true), Value::Bool(false));
    let one = || Value::from(1);
    let call = |f, input: &Value, answer: &Value| (f, input.clone(), answer.clone());
    let set = [call("add", &one(), &yes), call("remove", &one(), &yes)];
    assert!(right(&[&set[..], &[call("contains", &one(), &no)]].concat()));
    assert!(!right(&[&set[..], &[call("contains", &one(), &yes)]].concat()));
    let deleted = [call("write", &one(), &none), call("delete", &none, &yes)];
    assert!(right(&[&deleted[..], &[call("read", &none, &none)]].concat()));
    let grown = |seen: Value| [call("add", &one(), &yes), call("read", &none, &seen)];
    assert!(right(&grown(vec![1].into())) && !right(&grown(Vec::<u8>::new().into())));
    let counted = |sum: i64| [call("add", &one(), &one()), call("read", &none, &sum.into())];
    assert!(right(&counted(1)) && !right(&counted(2)));
    let permits = |answer| [call("release", &one(), &none), call("acquire", &one(), answer)];
    assert!(right(&permits(&yes)) && !right(&permits(&no)));
    let list = |seen: Value| [call("append", &one(), &none), call("read", &none, &seen)];
    assert!(right(&list([1].into())) && !right(&list([1, 1].into())));
    let add = |amount: i64, sum: Value| ("add", Value::from(amount), sum);
    let adds = [add(2, 2.into()), add(3, 5.into()), add(1, Value::Null), add(2, 8.into())];
    assert!(right(&[&adds[..], &[call("read", &none, &8.into())]].concat()));
    assert!(!right(&[call("acquire", &none, &none), call("acquire", &none, &none)]));
}

#[test]
fn holder_without_a_result_is_not_a_fencing_token() {
    let recorder = Recorder::new();
    recorder.invoke("acquire", 1).ok(Some(10));
    recorder.invoke("acquire", 2).ok(None::<i32>);
    recorder.invoke("release", 1).ok(());
    recorder.invoke("acquire", 2).ok(Some(11));
    let message = failure(|| recorder.assert_model("lock"));
    assert!(message.contains("unclear which results mean success"), "{message}");
}

#[test]
fn none_beside_numbers_and_words_may_be_refusals() {
    let (some, words) = ([Value::Int(0), Value::Null], ["ok", "full"].map(Value::from));
    let names = [("add", "read"), ("push", "peek")].into_iter();
    for ((add, ask), [yes, no]) in names.flat_map(|it| [(it, some.clone()), (it, words.clone())]) {
        let recorder = Recorder::new();
        recorder.invoke(add, 5).ok(yes);
        recorder.invoke(add, 3).ok(no);
        recorder.invoke(ask, ()).ok(5);
        assert!(failure(|| recorder.assert_linearizable()).contains("mean a refusal"), "{add}");
        recorder.invoke(ask, ()).ok(4);
        assert_eq!(recorder.check().valid, Valid::False, "{add}");
    }
}

#[test]
fn records_raise_the_same_doubts_as_files() {
    let (none, one) = (Value::Null, Value::Int(1));
    for (f, key, value, found, why) in [
        ("write", Some("x"), 2.into(), one, "mean a refusal"),
        ("write", Some("x"), none.clone(), 0.into(), "means a missing key"),
        ("delete", None, none.clone(), none, "may concern other keys"),
    ] {
        let recorder = Recorder::new();
        recorder.write("x", 1).ok("OK");
        recorder.pending(f, key.map(Value::from), value).ok(());
        recorder.read("x").ok(found);
        assert!(failure(|| recorder.assert_linearizable()).contains(why), "{why}");
    }
    let recorder = Recorder::new();
    recorder.invoke("put", [1, 2]).ok(());
    recorder.invoke("get", 1).ok(2);
    assert!(failure(|| recorder.assert_linearizable()).contains("no operation has a key"));
}

#[test]
fn undecidable_records_fail_the_assertion() {
    let recorder = Recorder::new();
    assert!(failure(|| recorder.assert_linearizable()).contains("Nothing was recorded"));
    recorder.read("x").info();
    assert!(failure(|| recorder.assert_linearizable()).contains("No operation succeeded"));
    recorder.invoke("levitate", ()).ok(());
    assert!(failure(|| recorder.assert_linearizable()).contains("levitate"));
    assert!(failure(|| recorder.assert_model("quee")).contains("quee"));
    recorder.begin().ok();
    assert!(failure(|| recorder.assert_model("serializable")).contains("is not a transaction"));
}
