//! Tests the report: the same inputs give the same bytes, the page is small, and it is complete.

use crate::report_support::{Shape, history, keep, page, verdict};
use base64::prelude::{BASE64_STANDARD, Engine};
use quorate::checking;
use quorate_checkers::checker::{self, Claims};
use quorate_checkers::history::{History, jsonl};
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::verdict::{Anomaly, CheckerReport, Valid, Verdict};
use quorate_checkers::{linearizable, transactions};

const SMALL: Shape = Shape { seed: 1, operations: 4000, keys: 12, stale_after: usize::MAX };

/// Returns the data for the scripts of a page, without the operations.
fn data(page: &str) -> serde_json::Value {
    let block = page.split(r#"<script id="data" type="text/plain">"#).nth(1).unwrap();
    let packed = BASE64_STANDARD.decode(block.split('<').next().unwrap()).unwrap();
    serde_json::from_reader(flate2::read::DeflateDecoder::new(&packed[..])).unwrap()
}

#[test]
fn a_valid_run_has_no_section_of_anomalies() {
    let history = history(SMALL);
    let verdict = verdict(&history);
    assert_eq!(verdict.valid, Valid::True, "{verdict:?}");
    let page = page(&history, &verdict);
    assert!(page.contains("showed no violation of"));
    assert!(!page.contains("id=\"anomalies\""));
    keep("valid.html", &page);
}

#[test]
fn a_stale_read_is_shown_before_the_timeline() {
    let history = history(Shape { stale_after: 2000, ..SMALL });
    let verdict = verdict(&history);
    assert_eq!(verdict.valid, Valid::False);
    let page = page(&history, &verdict);
    assert!(page.contains(" violated "));
    let card = page.find("id=\"anomaly-1\"").unwrap();
    assert!(card < page.find("id=\"timeline\"").unwrap(), "findings come before the timeline");
    let culprit = verdict.anomalies[0].ops[0];
    assert!(page[card..].contains(&format!("href=\"#op={culprit}\"")));
    keep("stale-read.html", &page);
}

#[test]
fn the_longest_prefix_is_shown_even_if_zones_decided() {
    let history = history(Shape { stale_after: 2000, ..SMALL });
    let mut verdict = verdict(&history);
    assert!(verdict.anomalies[0].evidence.longest_prefix.is_none());
    checking::add_longest_prefixes(&history, ModelKind::Register, &mut verdict, &|| false);
    let page = page(&history, &verdict);
    for part in ["The longest valid order", "Why the order ends here", "class=\"effect\""] {
        assert!(page.contains(part), "{part}");
    }
}

/// Three concurrent transactions that form a cycle, and a later one.
const CYCLE: &str = r#"
{"time":1000000,"process":0,"type":"invoke","f":"txn","value":[["append","x",1],["r","y",null]]}
{"time":1200000,"process":1,"type":"invoke","f":"txn","value":[["append","y",1],["r","z",null]]}
{"time":1300000,"process":2,"type":"invoke","f":"txn","value":[["append","z",1],["r","x",null]]}
{"time":2200000,"process":0,"type":"ok","f":"txn","value":[["append","x",1],["r","y",[]]]}
{"time":2500000,"process":1,"type":"ok","f":"txn","value":[["append","y",1],["r","z",[]]]}
{"time":2900000,"process":2,"type":"ok","f":"txn","value":[["append","z",1],["r","x",[]]]}
{"time":3000000,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null],["r","z",null]]}
{"time":3400000,"process":0,"type":"ok","f":"txn","value":[["r","x",[1]],["r","y",[1]],["r","z",[1]]]}
"#;

#[test]
fn a_cycle_is_drawn_and_its_edges_are_explained() {
    let history = jsonl::read(CYCLE.as_bytes(), "cycle").unwrap();
    let report = transactions::check(&history, &transactions::Options::default());
    let verdict = Verdict::merge([("transactions".to_string(), report)]);
    assert_eq!(verdict.anomaly_types, ["G2-item"]);
    let page = page(&history, &verdict);
    let meaning = "A cycle with two or more anti-dependencies (rw)";
    for part in [meaning, "T1 did not see T2's append of 1 to y", "rw, read before it was"] {
        assert!(page.contains(part), "{part}");
    }
    assert_eq!(page.matches("class=\"edge why-rw\"").count(), 3);
    assert_eq!(page.matches("label relevant").count(), 6, "the steps of the edges");
    keep("cycle.html", &page);
}

/// A queue that returns an item too early. The algorithm that detects this considers only the
/// intervals of the items.
const QUEUE: &str = r#"
{"time":1000000,"process":0,"type":"invoke","f":"enqueue","value":1}
{"time":1200000,"process":0,"type":"ok","f":"enqueue","value":1}
{"time":1300000,"process":1,"type":"invoke","f":"enqueue","value":2}
{"time":2200000,"process":1,"type":"ok","f":"enqueue","value":2}
{"time":2210000,"process":1,"type":"invoke","f":"enqueue","value":3}
{"time":2300000,"process":1,"type":"ok","f":"enqueue","value":3}
{"time":2400000,"process":1,"type":"invoke","f":"enqueue","value":4}
{"time":2450000,"process":1,"type":"ok","f":"enqueue","value":4}
{"time":2500000,"process":2,"type":"invoke","f":"dequeue","value":null}
{"time":2900000,"process":2,"type":"ok","f":"dequeue","value":2}
{"time":3000000,"process":2,"type":"invoke","f":"dequeue","value":null}
{"time":3100000,"process":2,"type":"ok","f":"dequeue","value":1}
"#;

#[test]
fn the_linearization_of_a_queue_is_shown() {
    let history = jsonl::read(QUEUE.as_bytes(), "queue").unwrap();
    let options = linearizable::Options::default();
    let report = linearizable::check(&history, linearizable::ModelKind::Queue, &options);
    assert_eq!(report.details["algorithms"], serde_json::json!({ "intervals": 1 }));
    let mut verdict = Verdict::merge([(linearizable::CHECKER.to_string(), report)]);
    checking::add_longest_prefixes(&history, ModelKind::Queue, &mut verdict, &|| false);
    let page = page(&history, &verdict);
    for part in ["The longest valid order", "[1,2]", "not possible"] {
        assert!(page.contains(part), "{part}");
    }
    keep("queue.html", &page);
}

/// A log that lost the second of three messages while a node was down.
const LOG: &str = r#"
{"time":1000000,"process":0,"type":"invoke","f":"send","value":[["send","a",7]],"node":"n1"}
{"time":1200000,"process":0,"type":"ok","f":"send","value":[["send","a",[0,7]]],"node":"n1"}
{"time":1300000,"process":0,"type":"invoke","f":"send","value":[["send","a",8]],"node":"n1"}
{"time":1500000,"process":0,"type":"ok","f":"send","value":[["send","a",[1,8]]],"node":"n1"}
{"time":1600000,"process":"nemesis","type":"info","f":"kill","value":{"aim":{"nodes":["n1"]}}}
{"time":1700000,"process":"nemesis","type":"info","f":"kill","value":["n1"],"outcome":"installed"}
{"time":2300000,"process":0,"type":"invoke","f":"send","value":[["send","a",9]],"node":"n2"}
{"time":2500000,"process":0,"type":"ok","f":"send","value":[["send","a",[2,9]]],"node":"n2"}
{"time":2600000,"process":2,"type":"invoke","f":"poll","value":[["poll"]],"node":"n2"}
{"time":2700000,"process":2,"type":"ok","f":"poll","value":[["poll",{"a":[[0,7],[1,8],[2,9]]}]],"node":"n2"}
{"time":3000000,"process":3,"type":"invoke","f":"assign","value":{"a":0},"node":"n3"}
{"time":3100000,"process":3,"type":"ok","f":"assign","value":{"a":0},"node":"n3"}
{"time":3200000,"process":3,"type":"invoke","f":"poll","value":[["poll"]],"node":"n3"}
{"time":3400000,"process":3,"type":"ok","f":"poll","value":[["poll",{"a":[[0,7],[2,9]]}]],"node":"n3"}
"#;

#[test]
fn the_path_of_a_lost_message_is_described() {
    let history = jsonl::read(LOG.as_bytes(), "log").unwrap();
    let claims = Claims { guarantees: vec![&checker::LOG], ..Claims::default() };
    let verdict = checking::check(&history, &claims.into());
    assert_eq!(verdict.anomaly_types, ["int-poll-skip", "lost-write"]);
    let page = page(&history, &verdict);
    let expected = [
        "client 0 sends 8 to log a at n1",
        "it is acknowledged, at offset 1",
        "client 2 polls it at n2",
        "client 3 polls log a at n3 and gets the offsets 0 to 2, without it",
        "log a: 3 messages, read by 2 clients",
    ];
    let places = expected.map(|words| page.find(words).unwrap_or_else(|| panic!("{words}")));
    assert!(places.is_sorted(), "{places:?}");
    let story = page[places[0]..].split("</ol>").next().unwrap();
    assert_eq!(story.matches("without it").count(), 1, "one client missed it: {story}");
    assert!(story.contains("kill n1"), "the fault between them is missing: {story}");
    assert!(!self::page(&self::history(SMALL), &Verdict::merge([])).contains("Offsets:"));
    keep("log.html", &page);
}

/// A clock that jumps, one that drifts and one that strobes.
const CLOCKS: &str = r#"
{"time":1000000,"process":0,"type":"invoke","f":"read","key":"k","value":null}
{"time":1200000,"process":0,"type":"ok","f":"read","key":"k","value":null}
{"time":2000000000,"process":"nemesis","type":"info","f":"start-clock","value":{"aim":{"nodes":["n1"]},"clock":{"jump":{"by_ms":-5000}}}}
{"time":2001000000,"process":"nemesis","type":"info","f":"start-clock","value":["n1"],"outcome":"installed"}
{"time":4000000000,"process":"nemesis","type":"info","f":"stop-clock","value":null}
{"time":4001000000,"process":"nemesis","type":"info","f":"stop-clock","value":["n1","n2","n3"],"outcome":"installed"}
{"time":5000000000,"process":"nemesis","type":"info","f":"start-clock","value":{"aim":{"nodes":["n2","n3"]},"clock":{"drift":{"ppm":500000}}}}
{"time":5001000000,"process":"nemesis","type":"info","f":"start-clock","value":["n2","n3"],"outcome":"installed"}
{"time":7000000000,"process":"nemesis","type":"info","f":"kill","value":{"aim":{"nodes":["n3"]}}}
{"time":7001000000,"process":"nemesis","type":"info","f":"kill","value":["n3"],"outcome":"installed"}
{"time":9000000000,"process":"nemesis","type":"info","f":"stop-clock","value":null}
{"time":9001000000,"process":"nemesis","type":"info","f":"stop-clock","value":["n2","n3"],"outcome":"installed"}
{"time":9500000000,"process":"nemesis","type":"info","f":"start-clock","value":{"aim":"leader","clock":{"strobe":{"by_ms":128,"period_ms":64}}}}
{"time":9501000000,"process":"nemesis","type":"info","f":"start-clock","value":["n4"],"outcome":"installed"}
{"time":12000000000,"process":0,"type":"invoke","f":"read","key":"k","value":null}
{"time":12000100000,"process":0,"type":"ok","f":"read","key":"k","value":null}
"#;

#[test]
fn clock_offsets_are_plotted() {
    let history = jsonl::read(CLOCKS.as_bytes(), "clocks").unwrap();
    let mut plan = crate::report_support::plan();
    plan.conditions = Some(quorate_targets::sim::Conditions::default());
    let page = crate::report_support::page_of(&plan, &history, &verdict(&history));
    for words in [
        "n1: 5 s behind, 2.001 s to 4.001 s",
        "n2: correct, drifts by +50 % to 2 s ahead, 5.001 s to 9.001 s",
        // In a simulation, a clock fault outlasts the crash of its node.
        "n3: correct, drifts by +50 % to 2 s ahead, 5.001 s to 9.001 s",
        "n4: correct, 128 ms ahead in every second interval of 64 ms, 9.501 s to 12.000 s",
    ] {
        assert!(page.contains(words), "{words}");
    }
    assert!(!self::page(&self::history(SMALL), &Verdict::merge([])).contains("Clocks:"));
    keep("clocks.html", &page);
}

#[test]
fn a_held_lock_is_an_answer_but_an_error_as_a_result_is_none() {
    let has_gap = |end: &str| {
        let events = (0..60_u64).map(|at| {
            let end = if (10..50).contains(&at) { end } else { r#""type":"ok""# };
            let op = format!(r#""time":{},"process":0,"f":"acquire""#, at * 100_000_000);
            format!("{{{op},\"type\":\"invoke\"}}\n{{{op},{end}}}\n")
        });
        let history = jsonl::read(events.collect::<String>().as_bytes(), "lock").unwrap();
        page(&history, &Verdict::merge([])).contains("No answer was recognized in")
    };
    assert!(has_gap(r#""type":"fail","error":["unavailable","no leader"]"#));
    assert!(!has_gap(r#""type":"fail","error":["held","by another"]"#));
    assert!(has_gap(r#""type":"ok","value":{"error":"timeout"}"#));
}

#[test]
fn a_run_without_operations_has_a_report() {
    let history = History::from_events(Vec::new()).unwrap();
    let page = page(&history, &Verdict::merge([]));
    assert!(page.contains("There are no operations to plot."));
    keep("empty.html", &page);
}

#[test]
fn the_same_input_gives_the_same_page() {
    let history = history(Shape { stale_after: 2000, ..SMALL });
    let verdict = verdict(&history);
    assert_eq!(page(&history, &verdict), page(&history, &verdict));
}

#[test]
fn the_page_of_a_long_run_is_small_and_has_the_operations_of_its_violation() {
    let history = history(Shape { operations: 1_000_000, keys: 500, ..SMALL });
    let events = [300_123, 700_456].map(|position| history.op(position).invoke.index);
    let anomalies = vec![Anomaly::of("test", "far-apart", String::new(), events.to_vec())];
    let report = CheckerReport { anomalies, ..CheckerReport::new(Valid::False, None) };
    let page = page(&history, &Verdict::merge([("test".to_owned(), report)]));
    keep("million.html", &page);
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
    assert!(page.contains(" of 1,000,000 operations: those around violations"));
    let data = data(&page);
    assert_eq!(data["anomalies"][0], serde_json::json!(events.map(|index| index.0)));
    let mut omitted = 0;
    for gap in data["omitted"].as_array().unwrap() {
        let [row, count] = ["row", "count"].map(|name| gap[name].as_u64().unwrap() as usize);
        let first = row + omitted;
        assert_eq!(gap["index"], history.op(first).invoke.index.0);
        let near = first.saturating_sub(10_000)..first + count + 10_000;
        assert!(!near.contains(&300_123) && !near.contains(&700_456), "{gap}");
        omitted += count;
    }
    assert_eq!(data["names"]["count"], 1_000_000 - omitted);
}

#[test]
fn a_page_has_fewer_operations_if_they_are_large() {
    let mut rng = quorate_targets::seed::Seed(1).stream("noise");
    let mut line = |process: usize| {
        let mut noise = [0_u8; 3000];
        rand::RngExt::fill(&mut rng, &mut noise[..]);
        let value = BASE64_STANDARD.encode(noise);
        format!(r#"{{"time":0,"process":{process},"type":"invoke","f":"write","value":"{value}"}}"#)
    };
    let lines: Vec<String> = (0..1200).map(&mut line).collect();
    let history = jsonl::read(lines.join("\n").as_bytes(), "large").unwrap();
    let page = page(&history, &Verdict::merge([]));
    assert!(page.len() < 3_500_000 && page.contains("of 1,200 operations"), "{}", page.len());
}
