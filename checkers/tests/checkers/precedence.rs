//! Tests the graphs of histories: the precedence of a register's values, compared with the
//! checker; the dependencies between transactions; and petgraph's algorithms on both.

use petgraph::algo::{is_cyclic_directed, toposort};
use petgraph::dot::{Config, Dot};
use petgraph::visit::EdgeFiltered;
use quorate_checkers::graph::{Graph, components};
use quorate_checkers::history::{EventType, History, jsonl};
use quorate_checkers::linearizable::{self, ModelKind, NoOrder, NoPrecedence, Options, Precedence};
use quorate_checkers::transactions::{Dependency, DependencyKind, KeyRules, dependencies};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::fmt::Write;

fn read(text: &str) -> History {
    jsonl::read(text.as_bytes(), "test").unwrap()
}

fn precedence(history: &History, key: Option<&Value>) -> Result<Precedence, NoPrecedence> {
    Precedence::of(&history.by_key().groups().find(|group| group.key == key).unwrap(), None)
}

/// Returns a random history of clients that write unique values. Reads return one of the last
/// values, or one that nobody wrote.
fn register(rng: &mut impl Rng) -> History {
    let mut text = String::new();
    let mut open: [Option<String>; 4] = Default::default();
    let mut process = [0, 1, 2, 3];
    let mut written = 0_u32;
    for time in 0..rng.random_range(4..26) {
        let at = rng.random_range(0..4);
        let (kind, op) = match open[at].take() {
            None => {
                let op = if rng.random_bool(0.5) {
                    written += 1;
                    format!(r#""f":"write","value":{written}"#)
                } else {
                    r#""f":"read","value":null"#.to_owned()
                };
                open[at] = Some(op.clone());
                ("invoke", op)
            }
            Some(op) => {
                let kind = ["ok", "ok", "ok", "ok", "ok", "ok", "info", "fail"];
                let kind = kind[rng.random_range(0..8)];
                let seen = rng.random_range(written.saturating_sub(2)..=written + 1);
                let is_read = op.contains("read") && kind == "ok" && seen > 0;
                (kind, if is_read { format!(r#""f":"read","value":{seen}"#) } else { op })
            }
        };
        writeln!(text, r#"{{"time":{time},"process":{},"type":"{kind}",{op}}}"#, process[at])
            .unwrap();
        if kind == "info" {
            process[at] += 4;
        }
    }
    read(&text)
}

/// Asserts step by step that an order is a linearization.
#[track_caller]
fn assert_linearization(history: &History, order: &[usize]) {
    let mut state = &Value::Null;
    let mut latest = None;
    for at in order {
        let op = history.op(*at);
        let ended = op.complete.filter(|_| op.outcome == EventType::Ok).map(|end| end.index);
        assert!(
            ended.is_none_or(|end| Some(end) > latest),
            "{order:?}: {at} ended before another began"
        );
        latest = latest.max(Some(op.invoke.index));
        match op.f().as_str() {
            "write" => state = op.input(),
            _ => assert_eq!(op.output(), Some(state), "{order:?}: read {at}"),
        }
    }
    let must = |at: &usize| history.op(*at).outcome == EventType::Ok;
    let (placed, all) = (order.iter().filter(|at| must(at)), 0..history.operations().len());
    assert_eq!(placed.count(), all.filter(must).count());
}

#[test]
fn a_register_is_linearizable_if_its_graph_has_an_order() {
    let mut rng = ChaCha8Rng::seed_from_u64(7);
    let options = Options::default();
    let mut seen = [0; 4];
    for _ in 0..20_000 {
        let history = register(&mut rng);
        let Some(first) = history.ops().next() else { continue };
        let precedence = precedence(&history, first.key()).unwrap();
        let order = precedence.order();
        let report = linearizable::check(&history, ModelKind::Register, &options);
        assert_eq!(order.is_ok(), report.valid == Valid::True, "{history:?}");
        match order {
            Ok(order) => {
                assert_linearization(&history, &order);
                assert!(toposort(&precedence.graph, None).is_ok());
                seen[0] += 1;
            }
            Err(NoOrder::Unwritten(_)) => seen[1] += 1,
            Err(NoOrder::Early { .. }) => seen[2] += 1,
            Err(NoOrder::Cycle(cycle)) => {
                assert!(is_cyclic_directed(&precedence.graph));
                for (at, node) in cycle.iter().enumerate() {
                    let next = cycle[(at + 1) % cycle.len()];
                    let leads = petgraph::visit::IntoNeighbors::neighbors(&precedence.graph, *node);
                    assert!(leads.into_iter().any(|target| target == next), "{cycle:?}");
                }
                seen[3] += 1;
            }
        }
    }
    assert!(seen.iter().all(|count| *count > 100), "{seen:?}");
}

#[test]
fn missing_precedence_is_explained() {
    let pair = |op: &str, process: u32| {
        let line = |kind| format!(r#"{{"time":1,"process":{process},"type":"{kind}",{op}}}"#);
        format!("{}\n{}\n", line("invoke"), line("ok"))
    };
    let write = pair(r#""f":"write","value":1"#, 0);
    let twice = read(&format!("{write}{write}"));
    let error = precedence(&twice, None).unwrap_err();
    std::assert_matches!(error, NoPrecedence::Repeated { .. });
    let cas = read(&pair(r#""f":"cas","value":[1,2]"#, 0));
    std::assert_matches!(precedence(&cas, None), Err(NoPrecedence::Other(_)));
    std::assert_matches!(
        precedence(&read(&pair(r#""f":"pop""#, 0)), None),
        Err(NoPrecedence::Malformed(_))
    );
}

/// Two transactions that each append to the list that the other one read as empty.
const SKEW: &str = r#"{"time":1,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["append","y",1]]}
{"time":2,"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["append","x",1]]}
{"time":3,"process":0,"type":"ok","f":"txn","value":[["r","x",[]],["append","y",1]]}
{"time":4,"process":1,"type":"ok","f":"txn","value":[["r","y",[]],["append","x",1]]}
{"time":5,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null]]}
{"time":6,"process":0,"type":"ok","f":"txn","value":[["r","x",[1]],["r","y",[1]]]}
"#;

fn edges(graph: &Graph<Dependency>) -> Vec<String> {
    let all = petgraph::visit::IntoEdgeReferences::edge_references(graph);
    let words = all.map(|(from, to, dependency)| {
        let key = dependency.key.as_ref().and_then(Value::as_str).unwrap_or("-");
        format!("{from} {to} {} {key}", dependency.kind.name())
    });
    words.collect()
}

#[test]
fn dependencies_of_write_skew_are_a_cycle() {
    let graph = dependencies(&read(SKEW), KeyRules::default()).unwrap();
    let expected = [
        "0 1 rw x",
        "0 2 wr y",
        "0 2 process -",
        "0 2 realtime -",
        "1 0 rw y",
        "1 2 wr x",
        "1 2 realtime -",
    ];
    assert_eq!(edges(&graph), expected);
    let found = components(&graph);
    assert_eq!((found.count, found.same(0, 1), found.same(0, 2)), (2, true, false));
    let reads = EdgeFiltered::from_fn(&graph, |edge| edge.2.kind != DependencyKind::Rw);
    assert!(!is_cyclic_directed(&reads));
    let dot =
        format!("{:?}", Dot::with_config(&graph, &[Config::EdgeNoLabel, Config::NodeIndexLabel]));
    assert!(dot.contains("0 -> 1"), "{dot}");
}

#[test]
fn reads_of_registers_become_dependencies() {
    let text = SKEW.replace("append", "w").replace("[1]", "1").replace("[]", "null");
    let graph = dependencies(&read(&text), KeyRules::default()).unwrap();
    let edges = edges(&graph);
    for wanted in ["0 1 rw x", "1 0 rw y", "0 2 wr y", "1 2 wr x"] {
        assert!(edges.iter().any(|edge| edge == wanted), "{edges:?}");
    }
}
