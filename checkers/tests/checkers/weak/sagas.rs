//! Compares the checker of orders with the definition of a saga (Garcia-Molina & Salem 1987): all
//! steps take effect once, or each step that did is compensated once. Clients place one order
//! several times, and results and ledgers are random.

use super::invariants::{agree, done, overlapping, verdict};
use super::notation::{self, make};
use super::overlap::interval;
use quorate_checkers::history::{EventType, History, OpView, Process};
use quorate_checkers::orders;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

/// The stages through which an order can go; the empty text means that it does not exist.
const PATHS: [&[&str]; 3] =
    [&[""], &["", "charging", "picking", "confirmed"], &["", "charging", "refunding", "cancelled"]];

/// Each service with its step, the compensation, and the change of its account by the step.
const SERVICES: [(&str, [&str; 2], i64); 3] = [
    ("inventory", ["reserve", "release"], -1),
    ("payments", ["charge", "refund"], -1),
    ("shipping", ["ship", "recall"], 1),
];

fn random(rng: &mut ChaCha8Rng) -> History {
    let path = *PATHS.choose(rng).unwrap();
    let mut at = 0;
    let mut stage = |rng: &mut ChaCha8Rng, steps: usize| {
        at = (at + steps).min(path.len() - 1);
        let any = *PATHS.choose(rng).unwrap().choose(rng).unwrap();
        Some(if rng.random_bool(0.1) { any } else { path[at] }).filter(|stage| !stage.is_empty())
    };
    let draw_op = |rng: &mut ChaCha8Rng| {
        (*["place", "place", "cancel", "read"].choose(rng).unwrap(), Some("o".into()), Value::Null)
    };
    let mut events = overlapping(rng, draw_op, |rng, _| stage(rng, 1).into()).events().to_vec();
    let mut add = |f, result: String| {
        for (kind, value) in [(EventType::Invoke, None), (EventType::Ok, Value::from_json(&result))]
        {
            events.push(make(events.len(), Process::Client(99), kind, f, None, value.into(), None));
        }
    };
    let order = r#"{"order":"o","customer":"a","item":"a","amount":1,"quantity":1}"#;
    let entry = stage(rng, 3).map(|stage| format!(r#"[{order},"{stage}"]"#));
    add("book", format!(r#"{{"orders":[{}]}}"#, entry.unwrap_or_default()));
    for (service, steps, change) in SERVICES {
        let initial = if change < 0 { 5 } else { 0 };
        let usual = if path == PATHS[1] { 1 } else { 2 * rng.random_range(0..2) };
        let (mut after, mut effects) = (initial, Vec::new());
        for at in 0..if rng.random_bool(0.1) { rng.random_range(0..4) } else { usual } {
            let at = (at + usize::from(rng.random_bool(0.05))) % 2;
            let (step, change) = (steps[at], [change, -change][at]);
            after += change;
            let effect = r#""order":"o","account":"a","at":-1000000000"#;
            effects
                .push(format!(r#"{{{effect},"step":"{step}","change":{change},"after":{after}}}"#));
        }
        let ledger = format!(r#""accounts":{{"a":{after}}},"effects":[{}]"#, effects.join(","));
        add("audit", format!(r#"{{"service":"{service}","initial":{initial},{ledger}}}"#));
    }
    History::from_events(events).unwrap()
}

fn list<'a>(op: &OpView<'a>, name: &str) -> &'a [Value] {
    op.output().and_then(|result| result.get(name)?.as_list()).unwrap_or_default()
}

/// Returns whether the order went along this path to its end.
fn follows(history: &History, path: &[&str]) -> bool {
    let place = |op: &OpView<'_>| {
        let entry = list(op, "orders").first().and_then(|entry| entry.as_list()?.last());
        let stage = entry.or(op.output())?.as_str().unwrap_or_default();
        path.iter().position(|known| *known == stage)
    };
    let seen = ["book", "place", "cancel", "read"].map(|f| done(history, f)).concat();
    let in_order = seen.iter().all(|op| {
        let begun = history.ops().filter(|other| interval(other).0 < interval(op).1);
        let mut placed = begun.filter(|other| other.f().as_str() == "place");
        let mut earlier = seen.iter().filter(|other| interval(other).1 < interval(op).0);
        place(op).is_some_and(|at| at == 0 || placed.any(|op| op.outcome != EventType::Fail))
            && earlier.all(|other| place(other) <= place(op))
    });
    let is_atomic = done(history, "audit").iter().zip(SERVICES).all(|(audit, (_, steps, _))| {
        let effects = || list(audit, "effects").iter();
        let counts =
            steps.map(|step| effects().filter(|e| e.get("step") == Some(&step.into())).count());
        effects().all(|effect| effect.get("after") >= Some(&Value::Int(0)))
            && if path == PATHS[1] {
                counts == [1, 0]
            } else {
                counts == [0, 0] || counts == [1, 1]
            }
    });
    in_order && is_atomic && place(&seen[0]) == Some(path.len() - 1)
}

#[test]
fn orders_agree_with_all_paths() {
    let check = |history: &History| orders::check(history, &orders::Options::default());
    agree(check, random, |history| {
        // If it mentions the order but has no `place`, it is an excerpt.
        let mentions = |op: OpView<'_>| {
            op.key().is_some() || ["orders", "effects"].iter().any(|it| !list(&op, it).is_empty())
        };
        let is_whole =
            history.ops().any(|op| op.f().as_str() == "place") || !history.ops().any(mentions);
        verdict(!is_whole || PATHS.iter().any(|path| follows(history, path)), is_whole.into())
    });
}

#[test]
fn an_order_that_ends_while_the_book_is_read_is_not_stuck() {
    let history = notation::history(
        r#"0 invoke place o {}
        1 invoke book orders null
        1 ok book orders {"orders":[[{"order":"o"},"charging"]]}
        0 ok place o "confirmed""#,
    );
    assert_eq!(orders::check(&history, &orders::Options::default()).valid, Valid::Unknown);
}
