//! Compares the checks of workloads' invariants with their definitions, on histories with
//! overlapping operations and clients that retry crashed ones.

use super::oracles::Tally;
use super::overlap::{Operation, Shape, history, interval, rng};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::invariants::{self, BankRules};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// Compares a checker with its definition on random histories.
pub(super) fn agree(
    check: fn(&History) -> CheckerReport,
    random: impl Fn(&mut ChaCha8Rng) -> History,
    expected: impl Fn(&History) -> Valid,
) {
    let rounds = crate::rounds(10_000, 1_000_000);
    let mut tally = Tally::default();
    for seed in 0..rounds {
        let history = random(&mut rng(seed));
        tally.expect(seed, expected(&history), &check(&history), &history);
    }
    tally.check(300);
}

/// Returns a random history of a few overlapping operations.
pub(super) fn overlapping(
    rng: &mut ChaCha8Rng,
    mut draw_op: impl FnMut(&mut ChaCha8Rng) -> Operation,
    mut answer: impl FnMut(&mut ChaCha8Rng, &Operation) -> Value,
) -> History {
    let (clients, main) = (rng.random_range(1..=4), rng.random_range(0..=9));
    let shape = Shape { clients, main, finale: None, nodes: &[] };
    history(rng, shape, |rng, _| draw_op(rng), |rng, op, _| answer(rng, op))
}

/// Returns the verdict on a history that satisfies a definition or not. If no operation succeeded,
/// it proves nothing.
pub(super) fn verdict(holds: bool, looked_at: usize) -> Valid {
    match (holds, looked_at) {
        (false, _) => Valid::False,
        (true, 0) => Valid::Unknown,
        (true, _) => Valid::True,
    }
}

/// Returns the successful operations with this name.
pub(super) fn done<'a>(history: &'a History, f: &'a str) -> Vec<OpView<'a>> {
    history.ops().filter(|op| op.f().as_str() == f && op.output().is_some()).collect()
}

pub(super) fn int(value: i64) -> Value {
    Value::Int(value)
}

fn subset(rng: &mut ChaCha8Rng, most: i64) -> Value {
    Value::list((1..=most).filter(|_| rng.random_bool(0.7)).map(int).collect::<Vec<_>>())
}

#[test]
fn unique_ids() {
    let random = |rng: &mut ChaCha8Rng| {
        let answer = |rng: &mut ChaCha8Rng, _: &Operation| int(rng.random_range(1..=9));
        overlapping(rng, |_| ("generate", None, Value::Null), answer)
    };
    agree(invariants::unique_ids, random, |history| {
        let made = done(history, "generate");
        let same = |one: &OpView<'_>, other: &OpView<'_>| {
            one.position != other.position && one.output() == other.output()
        };
        let twice = made.iter().any(|one| made.iter().any(|other| same(one, other)));
        verdict(!twice, made.len())
    });
}

#[test]
fn echo() {
    let random = |rng: &mut ChaCha8Rng| {
        let draw_op = |rng: &mut ChaCha8Rng| ("echo", None, int(rng.random_range(1..=3)));
        overlapping(rng, draw_op, |rng, (.., value)| match rng.random_range(0..8) {
            0 => int(rng.random_range(1..=3)),
            _ => value.clone(),
        })
    };
    agree(invariants::echo, random, |history| {
        let holds =
            history.ops().all(|op| op.complete.is_none() || op.output() == Some(op.input()));
        verdict(holds, done(history, "echo").len())
    });
}

#[test]
fn causal_reverse() {
    let random = |rng: &mut ChaCha8Rng| {
        let draw_op = |rng: &mut ChaCha8Rng| match rng.random_range(0..5) {
            0..3 => ("write", None, int(rng.random_range(1..=3))),
            _ => ("read", None, Value::Null),
        };
        overlapping(rng, draw_op, |rng, (f, _, value)| match *f {
            "read" if rng.random_ratio(1, 20) => Value::Null,
            "read" if rng.random_ratio(1, 10) => Value::list([int(1), int(2), int(1)]),
            "read" => subset(rng, 3),
            _ => value.clone(),
        })
    };
    let expected = |history: &History, are_current: bool| {
        let writes: Vec<_> = history.ops().filter(|op| op.f().as_str() == "write").collect();
        let reads = done(history, "read");
        let rows = |read: &OpView<'_>| -> Vec<Value> {
            read.output().and_then(Value::as_list).unwrap_or_default().to_vec()
        };
        let holds = reads.iter().all(|read| {
            let rows = rows(read);
            // A row that was seen is explained by one of its insertions: all rows whose insertion
            // had ended before that one began were seen too.
            rows.iter().all(|row| {
                let explains = |insertion: &OpView<'_>| {
                    let others = writes.iter().all(|other| {
                        let before = interval(other).1 < insertion.invoke.index.0;
                        other.outcome != EventType::Ok || !before || rows.contains(other.input())
                    });
                    let in_time = insertion.invoke.index.0 < interval(read).1;
                    others && in_time && insertion.outcome != EventType::Fail
                };
                let mut insertions = writes.iter().filter(|op| op.input() == row).peekable();
                insertions.peek().is_none() || insertions.any(explains)
            })
        });
        let inserted = |row: &Value| writes.iter().any(|op| op.input() == row);
        let known = reads.iter().all(|read| rows(read).iter().all(inserted));
        let explains_copies = reads.iter().all(|read| {
            let copies = rows(read).iter().filter(|row| **row == int(1)).count();
            let ones = writes.iter().filter(|op| *op.input() == int(1) && !read.precedes(op));
            copies < 2 || copies <= ones.filter(|op| op.outcome != EventType::Fail).count()
        });
        let is_stale = done(history, "write").iter().any(|op| {
            reads.iter().any(|read| op.precedes(read) && !rows(read).contains(op.input()))
        }) || reads.iter().any(|op| {
            let lacks = |read: &OpView<'_>| {
                rows(op).iter().any(|row| inserted(row) && !rows(read).contains(row))
            };
            reads.iter().any(|read| op.precedes(read) && lacks(read))
        });
        let holds = holds && !(are_current && is_stale);
        verdict(holds, if known && explains_copies { reads.len() } else { 0 })
    };
    agree(|it| invariants::causal_reverse(it, false), random, |it| expected(it, false));
    agree(|it| invariants::causal_reverse(it, true), random, |it| expected(it, true));
}

#[test]
fn monotonic() {
    let random = |rng: &mut ChaCha8Rng| {
        let least = rng.random_range(0..3);
        let mut shown = least;
        let draw_op = |rng: &mut ChaCha8Rng| {
            (if rng.random_bool(0.5) { "inc" } else { "read" }, Some(int(7)), Value::Null)
        };
        overlapping(rng, draw_op, |rng, (f, ..)| {
            shown += i64::from(*f == "inc");
            match rng.random_range(0..12) {
                0 => int(rng.random_range(0..=5)),
                1 if *f == "read" && least == 0 => Value::Null,
                2 => int(shown + 1),
                _ => int(shown),
            }
        })
    };
    agree(invariants::monotonic, random, |history| {
        let all: Vec<_> = history.ops().filter(|op| op.output().is_some()).collect();
        let shown = |op: &OpView<'_>| op.output().and_then(Value::as_int).unwrap_or(0);
        let is_inc = |op: &OpView<'_>| op.f().as_str() == "inc";
        let pairs = all.iter().all(|later| {
            all.iter().filter(|op| op.position != later.position).all(|op| {
                let again = is_inc(later) && is_inc(op) && shown(op) == shown(later);
                let before = interval(op).1 < later.invoke.index.0;
                let most = shown(later) - i64::from(is_inc(later));
                !again && (!before || shown(op) <= most)
            })
        });
        // The counter had some value at first.
        let count = |wanted: &dyn Fn(&OpView<'_>) -> bool| {
            let increments = history.ops().filter(|op| is_inc(op) && wanted(op));
            increments.count() as i64
        };
        let possible = (-20..20).any(|first| {
            all.iter().all(|op| {
                let (begin, end) = interval(op);
                let own = i64::from(is_inc(op));
                let ended = count(&|inc| inc.outcome == EventType::Ok && interval(inc).1 < begin);
                let begun =
                    count(&|inc| inc.outcome != EventType::Fail && inc.invoke.index.0 < end);
                (ended + own..=begun).contains(&(shown(op) - first))
            })
        });
        verdict(pairs && possible, all.len())
    });
}

#[test]
fn g2() {
    let random = |rng: &mut ChaCha8Rng| {
        let draw_op = |rng: &mut ChaCha8Rng| {
            ("insert", Some(int(rng.random_range(0..=2))), int(rng.random_range(0..=9)))
        };
        overlapping(rng, draw_op, |_, (_, _, value)| value.clone())
    };
    agree(invariants::g2, random, |history| {
        let inserted = done(history, "insert");
        let count = |group| inserted.iter().filter(|op| op.key() == Some(&int(group))).count();
        verdict((0..=2).all(|group| count(group) <= 1), inserted.len())
    });
}

#[test]
fn long_fork() {
    let micro = |f: &str, key: i64, value: Value| Value::list(vec![Value::str(f), int(key), value]);
    let random = |rng: &mut ChaCha8Rng| {
        let mut next = 0;
        let draw_op = |rng: &mut ChaCha8Rng| {
            if next < 3 && rng.random_bool(0.5) {
                next += 1;
                return ("write", None, Value::list([micro("w", next - 1, int(1))]));
            }
            let keys: Vec<i64> = (0..3).filter(|_| rng.random_bool(0.8)).collect();
            let reads = keys.into_iter().map(|key| micro("r", key, Value::Null));
            ("read", None, Value::list(reads.collect::<Vec<_>>()))
        };
        overlapping(rng, draw_op, |rng, (f, _, asked)| {
            let answer = |op: &Value| {
                let seen = if rng.random_bool(0.5) { int(1) } else { Value::Null };
                micro("r", op.as_list().unwrap()[1].as_int().unwrap(), seen)
            };
            let read = || asked.as_list().unwrap().iter().map(answer).collect::<Vec<_>>();
            if *f == "write" { asked.clone() } else { Value::list(read()) }
        })
    };
    agree(invariants::long_fork, random, |history| {
        let seen = |read: &OpView<'_>, key: i64| {
            let values = read.output().and_then(Value::as_list).unwrap();
            let of = values.iter().map(|op| op.as_list().unwrap()).find(|op| op[1] == int(key));
            of.map(|op| !op[2].is_null())
        };
        let orders = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
        let prefix = |read: &OpView<'_>, order: &[i64; 3]| {
            let seen: Vec<bool> = order.iter().filter_map(|key| seen(read, *key)).collect();
            seen.windows(2).all(|pair| pair[0] || !pair[1])
        };
        let reads = done(history, "read");
        let groups = reads.iter().filter(|op| op.output().unwrap().as_list().unwrap().len() > 1);
        let groups: Vec<_> = groups.collect();
        let written = |key: i64| {
            let write = Value::list([micro("w", key, int(1))]);
            history.ops().any(|op| op.outcome != EventType::Fail && *op.input() == write)
        };
        let known = groups
            .iter()
            .all(|read| (0..3).all(|key| seen(read, key) != Some(true) || written(key)));
        // Only keys that were written can be out of order.
        let orders = orders.iter().map(|order| order.map(|key| if written(key) { key } else { 9 }));
        let holds = orders.into_iter().any(|order| groups.iter().all(|read| prefix(read, &order)));
        verdict(holds, if known { groups.len() } else { 0 })
    });
}

/// Returns a history of one or two banks. A read with an argument shows only that account, and in
/// some histories, all reads show only one.
fn random_banks(rng: &mut ChaCha8Rng) -> History {
    let map = |accounts: &[(i64, Value)]| {
        let pairs =
            accounts.iter().map(|(name, left)| (Value::str(name.to_string()), left.clone()));
        Value::Map(pairs.collect())
    };
    let [reads_have_keys, transfers_have_keys, has_transfers, has_arguments, shows_one] =
        [0.5, 0.6, 0.7, 0.2, 0.1].map(|chance| rng.random_bool(chance));
    let draw_op = |rng: &mut ChaCha8Rng| {
        let key = int(if rng.random_bool(0.7) { 7 } else { 8 });
        if has_transfers && rng.random_bool(0.35) {
            let transfer = Value::object([("from", 0_i64), ("to", 1), ("amount", 1)]);
            return ("transfer", transfers_have_keys.then_some(key), transfer);
        }
        let account = if has_arguments && rng.random_bool(0.3) { int(0) } else { Value::Null };
        ("read", reads_have_keys.then_some(key), account)
    };
    overlapping(rng, draw_op, |rng, (f, _, argument)| {
        let first = rng.random_range(-1..=10);
        let second = 10 - first + i64::from(rng.random_bool(0.1));
        match rng.random_range(0..17) {
            _ if *f == "transfer" => argument.clone(),
            kind if kind == 4 || shows_one || !argument.is_null() => map(&[(0, int(first))]),
            0 => Value::Null,
            1 => map(&[]),
            2 => map(&[(0, Value::Null), (1, Value::Null)]),
            3 => map(&[(0, int(first)), (1, Value::Null)]),
            _ => map(&[(0, int(first)), (1, int(second))]),
        }
    })
}

fn balances(read: &OpView<'_>) -> Vec<Option<i64>> {
    let map = read.output().and_then(Value::as_map).unwrap_or_default();
    map.iter().map(|(_, amount)| amount.as_int()).collect()
}

fn is_whole(read: &OpView<'_>) -> bool {
    !balances(read).is_empty() && !balances(read).contains(&None)
}

/// Returns whether the reads of one bank all show this total, once its accounts exist.
fn show_total(reads: &[OpView<'_>], total: i64) -> bool {
    let opened = reads.iter().filter(|read| is_whole(read)).map(|read| interval(read).1).min();
    reads.iter().all(|read| {
        let early = opened.is_none_or(|opened| read.invoke.index.0 < opened);
        let nothing = balances(read).iter().all(Option::is_none);
        let amounts = || balances(read).into_iter().flatten();
        let right = !balances(read).contains(&None) && amounts().sum::<i64>() == total;
        early && nothing || right && amounts().all(|amount| amount >= 0)
    })
}

/// Returns the verdict on banks whose total may be `declared`.
fn verdict_on_banks(history: &History, declared: Option<i64>) -> Valid {
    let (tries, transfers): (Vec<_>, Vec<_>) =
        history.ops().partition(|op| op.f().as_str() == "read");
    let is_read = |key: Option<&Value>| tries.iter().any(|op| op.key() == key);
    let names_banks = transfers.iter().any(|op| is_read(op.key()));
    let (mut holds, mut is_tested, mut looked_at) = (true, true, 0);
    for key in [None, Some(&int(7)), Some(&int(8))] {
        let mut reads = done(history, "read");
        reads.retain(|op| op.key() == key);
        let longest = reads.iter().map(|op| balances(op).len()).max();
        let is_partial =
            |op: &OpView<'_>| !op.input().is_null() || longest == Some(1) && !transfers.is_empty();
        is_tested &= !reads.iter().any(is_partial);
        reads.retain(|op| !is_partial(op));
        holds &= declared.map_or(0..=12, |it| it..=it).any(|total| show_total(&reads, total));
        reads.retain(is_whole);
        looked_at += reads.len();
        let is_between = |op: &OpView<'_>| {
            op.outcome != EventType::Fail
                && reads.iter().any(|read| read.position < op.position)
                && reads.iter().any(|read| read.position > op.position)
        };
        let mut own = transfers.clone();
        own.retain(|op| if names_banks { op.key() == key } else { is_read(key) });
        is_tested &=
            own.is_empty() || declared.is_some() && !reads.is_empty() || own.iter().any(is_between);
    }
    verdict(holds, if is_tested { looked_at } else { 0 })
}

#[test]
fn bank() {
    let check = |history: &History| invariants::bank(history, BankRules::default(), false);
    agree(check, random_banks, |history| verdict_on_banks(history, None));
}

#[test]
fn bank_with_a_declared_total() {
    let check = |history: &History| {
        invariants::bank(history, BankRules { total: Some(10), ..BankRules::default() }, false)
    };
    agree(check, random_banks, |history| verdict_on_banks(history, Some(10)));
}

fn got(op: &OpView<'_>) -> bool {
    op.f().as_str() == "acquire" && op.output().is_some_and(Value::is_null)
}

fn is_write(op: &OpView<'_>) -> bool {
    op.f().as_str() == "write"
}

/// Returns the writes and the release that follow an acquire.
fn section<'a>(history: &'a History, acquire: &OpView<'_>) -> Vec<OpView<'a>> {
    let same = |op: &OpView<'_>| op.key() == acquire.key() && op.process() == acquire.process();
    let later = history.ops().skip(acquire.position + 1).filter(same);
    let mut own: Vec<_> = later.take_while(|op| !got(op)).collect();
    own.retain(|op| op.f().as_str() != "acquire");
    own.truncate(own.iter().take_while(|op| is_write(op)).count() + 1);
    own
}

/// Returns whether a client may have been fenced by a `rival` before its `acquire` was answered.
fn is_overtaken(history: &History, acquire: &OpView<'_>, rival: &OpView<'_>) -> bool {
    let writes: Vec<_> = section(history, acquire).into_iter().filter(is_write).collect();
    let has_tried = !writes.is_empty() && writes.iter().all(|op| op.output().is_none());
    has_tried && interval(acquire).0 < interval(rival).1
}

/// Returns the event until which a client holds a lock: its release, or else its last write. If the
/// service `fences`, and its last write did not succeed, it is its last successful write.
fn section_end(history: &History, acquire: &OpView<'_>, fences: bool) -> u32 {
    let mut own = section(history, acquire);
    let is_answer = |op: &OpView<'_>| is_write(op) && op.outcome != EventType::Info;
    if fences && own.iter().rfind(|op| is_write(op)).is_some_and(|op| op.output().is_none()) {
        own.retain(|op| is_write(op) && op.outcome == EventType::Ok);
        return own.last().map_or(0, |op| interval(op).0);
    }
    own.last().map_or(0, |op| if is_answer(op) { interval(op).1 } else { interval(op).0 })
}

#[test]
fn mutual_exclusion() {
    let random = |rng: &mut ChaCha8Rng| {
        let draw_op = |rng: &mut ChaCha8Rng| {
            let f = ["acquire", "acquire", "write", "release"][rng.random_range(0..4)];
            (f, Some(int(i64::from(rng.random_ratio(1, 16)))), Value::Null)
        };
        overlapping(rng, draw_op, |rng, (f, ..)| match *f {
            "acquire" if rng.random_bool(0.1) => Value::Bool(false),
            _ => Value::Null,
        })
    };
    agree(invariants::mutual_exclusion, random, |history| {
        let acquired: Vec<_> = history.ops().filter(got).collect();
        let holds = |fences: bool| {
            acquired.iter().all(|one| {
                let held = interval(one).1..section_end(history, one, fences);
                let others = acquired.iter().filter(|other| other.process() != one.process());
                let others = others.filter(|it| !(fences && is_overtaken(history, it, one)));
                others.filter(|it| it.key() == one.key()).all(|it| !held.contains(&interval(it).1))
            })
        };
        // A process that never asked for the lock may be a holder that crashed.
        let may_go_on = |op: OpView<'_>| {
            let of = |by: &OpView<'_>| {
                let same = |it: &OpView<'_>| it.key() == op.key() && it.process() == by.process();
                history.ops().filter(same).collect::<Vec<_>>()
            };
            let is_left = |one: &&OpView<'_>| {
                let ends = |it: &OpView<'_>| got(it) || it.f().as_str() == "release";
                of(one).iter().rfind(|it| ends(it)).is_some_and(|it| it.position == one.position)
                    && history
                        .ops()
                        .any(|it| it.process() == one.process() && it.outcome == EventType::Info)
            };
            let is_done = op.f().as_str() == "write" && op.outcome != EventType::Info;
            let end = if is_done { interval(&op).1 } else { interval(&op).0 };
            let before = |it: &&OpView<'_>| it.key() == op.key() && interval(it).1 < end;
            let asked =
                |it: &OpView<'_>| it.f().as_str() == "acquire" && it.position <= op.position;
            !of(&op).iter().any(asked)
                && acquired.iter().filter(before).filter(is_left).any(|one| {
                    acquired.iter().filter(before).any(|it| interval(it).1 > interval(one).1)
                })
        };
        let is_open = !holds(false) || history.ops().any(may_go_on);
        verdict(holds(true), if is_open { 0 } else { acquired.len() })
    });
}
