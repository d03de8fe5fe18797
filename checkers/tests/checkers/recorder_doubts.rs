//! A `Recorder` blames no operation that may mean something else.

use quorate_checkers::Recorder;

/// Returns the message of the failed assertion of a model.
fn failure(recorder: &Recorder, model: &str) -> String {
    let panicked = std::panic::catch_unwind(|| recorder.assert_model(model)).unwrap_err();
    *panicked.downcast::<String>().unwrap()
}

#[test]
fn transaction_may_read_a_list_as_rows() {
    let recorder = Recorder::new();
    let writer = recorder.begin();
    writer.append("x", 1);
    writer.append("x", 2);
    writer.ok();
    let reader = recorder.begin();
    reader.read("x", [[1], [2]]);
    reader.ok();
    let message = failure(&recorder, "strict-serializable");
    assert!(message.starts_with("cannot decide") && message.contains("may mean 2"), "{message}");
}

#[test]
fn clear_of_unknown_outcome_may_have_found_nothing() {
    let recorder = Recorder::new();
    let setup = recorder.begin();
    setup.write("a", ());
    setup.write("y", 1);
    setup.write("z", 1);
    setup.ok();
    // This write skew violates snapshot isolation only if both transactions wrote `x`.
    let first = recorder.begin();
    first.read("z", 1);
    first.write("x", ());
    first.write("y", 2);
    first.info();
    let second = recorder.begin();
    second.read("y", 1);
    second.write("x", 1);
    second.write("z", 2);
    second.ok();
    let reader = recorder.begin();
    reader.read("y", 2);
    reader.read("a", ());
    reader.ok();
    let message = failure(&recorder, "snapshot-isolation");
    assert!(message.contains("found nothing to delete"), "{message}");
    let message = failure(&recorder, "strict-serializable");
    assert!(message.starts_with("the recorded history violates"), "{message}");
}

#[test]
fn evidence_does_not_depend_on_a_push_that_may_have_been_refused() {
    let recorder = Recorder::new();
    recorder.invoke("push", 5).ok("ok");
    recorder.invoke("push", 3).ok("full");
    recorder.invoke("peek", ()).ok(5);
    recorder.invoke("pop", ()).ok(5);
    recorder.invoke("push", 6).ok("ok");
    recorder.invoke("push", 7).ok("ok");
    recorder.invoke("pop", ()).ok(6);
    let message = failure(&recorder, "stack");
    assert!(message.contains("pop → 6") && !message.contains("full"), "{message}");
}
