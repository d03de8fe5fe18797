//! Reads and writes histories as lines of text: Jepsen's own log, and Porcupine's key-value data.
//!
//! A line of Jepsen's log has the process, the type, `f` and the value as EDN, and possibly an
//! error as EDN or as plain text. These follow the name `jepsen.util` or, in `history.txt`, start
//! the line. There are no times, only an order. The log has no place for nodes and extra fields, so
//! they are written to a line before the event, marked with [`FIELDS`], which other readers ignore.
//! Two conventions of the log are interpreted in the same way as Porcupine interprets the etcd
//! data:
//!
//! * A `fail` or `info` with the value `:timed-out` gets the error `timed-out` and the value of its
//!   invocation.
//! * A `cas` that failed without an error was refused because the value differed. It gets the
//!   error `["precondition-failed"]`, without the value that was seen. This holds only for lines
//!   that begin like Porcupine's, with `INFO jepsen.util -`. For Jepsen, a failure shows nothing,
//!   so a violation must remain in [`History::without_assumed_refusals`].

use super::edn::{EdnError, Scanner, write_keyword, write_value};
use super::jepsen_maps::{self, Draft, Notes};
use super::{Format, Options, ParseResult, WriteError};
use crate::history::{
    ADDS, ASKS, EventType, EventView, History, Names, OpIndex, ParsedHistory, Process,
    ReadErrorKind, fields, verb,
};
use crate::value::{Name, Value};
use std::collections::BTreeMap;
use std::io::Write;

const MARK: &str = "jepsen.util";
/// The mark of a line with the node and the extra fields of the next event.
const FIELDS: &str = "quorate.fields - ";
const TIMED_OUT: &str = "timed-out";
const REFUSED: &str = "precondition-failed";
const TYPES: &str = "expected the type invoke, ok, fail or info, in lower case";

/// The name and the argument of the open operation of each client.
type Open = BTreeMap<Process, (Name, Value)>;

/// Reads the lines of a log, and skips lines of other parts of Jepsen. If the text `is_lossy`,
/// U+FFFD has replaced bytes. That is an error in data, where different values would become equal.
pub(super) fn read(text: &str, is_lossy: bool, options: Options) -> ParseResult<ParsedHistory> {
    let mut names = Names::default();
    let mut notes = Notes::default();
    let mut drafts: Vec<Draft> = Vec::new();
    let mut open = Open::new();
    // These grow in place, because a copy for each line would take quadratic time.
    let mut long_errors: BTreeMap<usize, String> = BTreeMap::new();
    let mut begin = 0;
    let (mut fields, mut assumes_refusals, mut may_be_cut) = (None, false, false);
    // Whether the current entry, which may have several lines, is from another part of Jepsen.
    let mut is_other = false;
    for line in text.split_inclusive('\n') {
        let (at, whole) = (begin, line.ends_with('\n'));
        begin += line.len();
        let line = line.trim_end();
        let check_data = |from: usize, to: usize| match line[from..to].find('\u{fffd}') {
            Some(bad) if is_lossy => Err((at, ReadErrorKind::NotUtf8 { column: from + bad + 1 })),
            _ => Ok(()),
        };
        if let Some((_, map)) = line.split_once(FIELDS).filter(|it| event_begin(it.0).is_none()) {
            check_data(0, line.len())?;
            fields = Scanner::new(map).next().ok().flatten();
            continue;
        }
        let Some(skip) = event_begin(line) else {
            let is_log = LEVELS.iter().any(|level| line.contains(level));
            let begins_test = line.contains("jepsen.core") && line.contains("Running test");
            is_other |= is_log;
            match drafts.last().and_then(|draft| draft.error.as_ref()) {
                _ if line.is_empty() => {}
                _ if begins_test && !drafts.is_empty() => {
                    return Err((at, super::syntax("a second test begins here; split the log")));
                }
                _ if is_misspelled(line, &open) => return Err((at, super::syntax(TYPES))),
                _ if is_log => notes.count("came from other parts of the log, which are ignored"),
                _ if is_other => {}
                // An error printed as plain text can have several lines.
                Some(error @ (Value::Str(_) | Value::Symbol(_))) => {
                    let first = || error.as_str().unwrap_or_default().to_owned();
                    long_errors.entry(drafts.len() - 1).or_insert_with(first).extend(["\n", line]);
                }
                _ => {
                    let problem = format!("expected `INFO  {MARK} - ` or a process and a type");
                    return Err((at, super::syntax(problem)));
                }
            }
            continue;
        };
        is_other = false;
        let (mut draft, end) = draft_of(at, line, skip, &mut names)?;
        // A refusal may have the value that was found.
        check_data(skip, if line[end..].contains(REFUSED) { line.len() } else { end })?;
        // The line counts, because logs that people write by hand often end like this.
        if !whole && draft.kind == EventType::Ok && !line.ends_with([']', ')', '}', '"']) {
            notes.add("the last line has no line break; remove it if it was cut off");
            may_be_cut = true;
        }
        let is_porcupine = line[..skip].split_whitespace().eq(["INFO", MARK, "-"]);
        assumes_refusals |= apply_conventions(&mut draft, &mut open, is_porcupine);
        add_fields(&mut draft, fields.take().as_ref(), &mut names);
        drafts.push(draft);
    }
    for (at, error) in long_errors {
        drafts[at].error = Some(error.into());
    }
    let mut parsed = jepsen_maps::assemble(drafts, options, notes)?;
    parsed.history.assumes_refusals = assumes_refusals;
    parsed.history.may_be_cut = may_be_cut;
    Ok(parsed)
}

/// Checks whether a line that is no event would be one with another type: that in lower case,
/// `invoke` for a similar word, or any if the line names the `open` operation of its process.
fn is_misspelled(line: &str, open: &Open) -> bool {
    let words: Vec<_> = line.split_whitespace().map(|it| it.trim_start_matches(':')).collect();
    let [client, kind, name, ..] = words[..] else { return false };
    let Ok(client) = client.parse().map(Process::Client) else { return false };
    let name = name.to_lowercase();
    let f = verb(&name, || &Value::Null);
    let is_known = ADDS.contains(&f) || ASKS.contains(&f) || ["cas", "txn", "write"].contains(&f);
    let is_keyword = line.split_whitespace().nth(1).is_some_and(|it| it.starts_with(':'));
    let is_whole = words.len() > 3 && (is_keyword || !line.starts_with([' ', '\t']));
    is_whole && open.get(&client).is_some_and(|it| it.0.eq_ignore_ascii_case(&name))
        || is_known && (kind.starts_with("invo") || fields::kind_of(&kind.to_lowercase()).is_ok())
}

const LEVELS: [&str; 4] = ["INFO", "WARN", "ERROR", "DEBUG"];

/// Returns where the event of a line begins, or `None` if it has none. The name of the logger is
/// followed by ` - `, by a blank or by a colon, depending on the version of Jepsen. Without the
/// name, the line begins with the process.
fn event_begin(line: &str) -> Option<usize> {
    let (first, rest) = line.trim_start().split_once([' ', '\t']).unwrap_or((line, ""));
    // The lines of a printed map are indented, and begin with keywords, too.
    let is_keyword = |word: &str| word.starts_with(':') && line.starts_with(first);
    let is_process = is_keyword(first) || first == ":nemesis" || first.parse::<u64>().is_ok();
    // A line of a message may begin with a number, too.
    let is_whole = line.starts_with(first) || rest.split_whitespace().nth(2).is_some();
    let is_name = |word: &str| fields::kind_of(word.trim_start_matches(':')).is_ok();
    let is_type =
        |word: &str| is_keyword(word) || is_name(word) && (is_whole || word.starts_with(':'));
    let second = rest.split_whitespace().next();
    if is_process && second.is_some_and(is_type)
        || second == Some(":invoke") && line.starts_with(first)
    {
        return Some(0);
    }
    // The error of an event may mention a logger, too.
    let marks = [MARK, "jepsen.print"].into_iter().filter_map(|mark| line.split_once(mark));
    let marked = marks.min_by_key(|(before, _)| before.len());
    let event = marked?.1.trim_start_matches(':').trim_start();
    let event =
        event.strip_prefix("- ").or(event.strip_prefix("-\t")).unwrap_or(event).trim_start();
    let begins = event.starts_with(|c: char| c.is_ascii_digit() || c == ':')
        || event.split_whitespace().nth(1) == Some(":invoke");
    begins.then(|| line.len() - event.len())
}

/// Adds the node and the extra fields from the line before the event.
fn add_fields(draft: &mut Draft, fields: Option<&Value>, names: &mut Names) {
    for (name, value) in fields.and_then(Value::as_map).into_iter().flatten() {
        match (name.as_str(), value.as_str()) {
            (Some("node"), Some(node)) => draft.node = Some(names.get(node)),
            // If the invocation is missing, its error is not that of the next event.
            (Some("error"), _) if draft.kind != EventType::Invoke => {}
            (Some("error"), _) => draft.error = Some(value.clone()),
            (Some(name), _) => draft.extra.push((names.get(name), value.clone())),
            _ => {}
        }
    }
}

/// Parses the event of a line after its first `skip` bytes. Also returns where its error begins.
fn draft_of(at: usize, line: &str, skip: usize, names: &mut Names) -> ParseResult<(Draft, usize)> {
    let mut scanner = Scanner::new(line);
    scanner.seek(skip);
    let mut form = |field: &'static str| -> ParseResult<Value> {
        let fault = |error: EdnError| {
            let field = Some(field.to_string());
            (at + error.at, ReadErrorKind::Syntax { column: 0, field, problem: error.problem })
        };
        let missing = ReadErrorKind::Missing { field, expected: "a line `process type f value`" };
        scanner.next().map_err(fault)?.ok_or((at, missing))
    };
    let fault = |fault| (at, fault);
    let process = fields::process(&form("process")?).map_err(fault)?;
    let kind = fields::kind(&form("type")?).map_err(fault)?;
    let f = jepsen_maps::operation_name(&form("f")?, Some(process), names).map_err(fault)?;
    let value = match form("value") {
        // An exception in the result of a fault is printed on several lines.
        Err(_) if process == Process::Nemesis && line.ends_with("#error {") => {
            let error = Some(Value::str(&line[skip..]));
            return Ok((Draft { process: Some(process), error, ..Draft::new(at, kind, f) }, skip));
        }
        value => value?,
    };
    let rest = line[scanner.at()..].trim();
    let mut error = Scanner::new(rest);
    let (error, is_one_form) = match (error.next(), error.peek()) {
        // Java prints `null` for an exception without a message.
        (Ok(error), Ok(None)) if rest != "null" => (error, true),
        _ => (Some(Value::str(rest)), false),
    };
    // What follows the value of a fault is free text, like an error.
    let role = if process == Process::Nemesis { EventType::Info } else { kind };
    if let Some((expected, found)) = surplus(role, &line[scanner.at()..], is_one_form) {
        let (field, found) = ("value".to_owned(), found.to_owned());
        return Err((at, ReadErrorKind::WrongType { field, expected, found }));
    }
    Ok((Draft { process: Some(process), value, error, ..Draft::new(at, kind, f) }, scanner.at()))
}

/// Returns what was expected and what was found, if the text `after` a value cannot be an error.
fn surplus(
    kind: EventType,
    after: &str,
    is_one_form: bool,
) -> Option<(&'static str, &'static str)> {
    let is_more = !after.trim().is_empty() && !after.trim().starts_with(';');
    // Only the beginning of a result such as `Some(1)` is EDN.
    let is_cut = after.trim_start_matches(',').starts_with(|it: char| !it.is_whitespace());
    // Threads that print at once may join their lines, and so change the first value. An error is
    // free text, so there, only keywords after a process show another event.
    let is_event = |[process, own, f, _]: &[&str; 4]| {
        matches!(own.trim_prefix(':'), "invoke" | "ok" | "fail" | "info")
            && (process.ends_with(char::is_numeric) || process.ends_with("nemesis"))
            && (kind == EventType::Ok || own.starts_with(':') && f.starts_with(':'))
    };
    let words = || Vec::from_iter(["0"].into_iter().chain(after.split_whitespace()));
    match kind {
        EventType::Invoke if is_more => {
            Some(("one value of EDN, such as [key value]", "more than one"))
        }
        EventType::Ok if is_more && is_cut => Some(("one value of EDN", "text attached to it")),
        _ if is_more && !is_one_form && words().array_windows().any(is_event) => {
            Some(("one event on each line", "another event after it"))
        }
        _ => None,
    }
}

/// Interprets the two conventions of the log. Returns whether it assumed a refusal.
fn apply_conventions(draft: &mut Draft, open: &mut Open, is_porcupine: bool) -> bool {
    let Some(process @ Process::Client(_)) = draft.process else { return false };
    if draft.kind == EventType::Invoke {
        open.insert(process, (draft.f.clone(), draft.value.clone()));
        return false;
    }
    let input = open.remove(&process).map_or_default(|it| it.1);
    if draft.kind == EventType::Ok || draft.error.is_some() {
        draft.error.take_if(|error| error.is_null());
    } else if draft.value.as_str() == Some(TIMED_OUT) {
        draft.value = input;
        draft.error = Some(Value::str(TIMED_OUT));
    } else if is_porcupine && draft.kind == EventType::Fail && draft.f.as_str() == "cas" {
        draft.error = Some(Value::list([Value::str(REFUSED)]));
        return true;
    }
    false
}

/// Writes the lines of a log, without times.
pub(super) fn write(output: &mut impl Write, history: &History) -> Result<(), WriteError> {
    let unrepresentable =
        |at, why| WriteError::Unrepresentable { format: Format::JepsenLog, at, why };
    if jepsen_maps::seems_to_have_tuples(history) {
        let why = "the values would be mistaken for tuples `[key value]`";
        return Err(unrepresentable(OpIndex(0), why));
    }
    check_order(history).map_err(|why| unrepresentable(OpIndex(0), why))?;
    let mut line = String::new();
    for event in history.events() {
        if event.key().is_some() {
            return Err(unrepresentable(event.index, "the format has no keys"));
        }
        line.clear();
        log_line(&mut line, history, event).map_err(std::io::Error::other)?;
        output.write_all(line.as_bytes())?;
    }
    Ok(())
}

fn log_line(out: &mut String, history: &History, event: EventView<'_>) -> std::fmt::Result {
    use std::fmt::Write;
    let node = event.node().into_iter().map(|node| ("node", Value::str(node)));
    let extra = event.extra().iter().map(|(name, value)| (name.as_str(), value.clone()));
    // After an invocation, an error would look like a second value.
    let is_invocation = event.kind() == EventType::Invoke;
    let error = event.error().filter(|_| is_invocation).map(|error| ("error", error.clone()));
    let fields = node.chain(error).chain(extra).map(|(name, value)| (Value::str(name), value));
    let fields: Vec<(Value, Value)> = fields.collect();
    if !fields.is_empty() {
        write!(out, "INFO  {FIELDS}")?;
        write_value(out, &Value::Map(fields.into()))?;
        out.push('\n');
    }
    write!(out, "INFO  {MARK} - ")?;
    match event.process() {
        Process::Client(number) => write!(out, "{number}")?,
        Process::Nemesis => out.push_str(":nemesis"),
    }
    write!(out, "\t:{}\t", event.kind())?;
    write_keyword(out, event.f())?;
    out.push('\t');
    let may_time_out = matches!(event.kind(), EventType::Fail | EventType::Info)
        && event.process() != Process::Nemesis;
    let input = history.op_at(event.index).map(|op| op.input());
    let refused = Value::list([Value::str(REFUSED)]);
    let cas_failed = event.kind() == EventType::Fail && event.f().as_str() == "cas";
    match event.error().filter(|_| !is_invocation) {
        Some(Value::Str(error))
            if may_time_out && error == TIMED_OUT && input == Some(event.value()) =>
        {
            write!(out, ":{TIMED_OUT}")?;
        }
        error => {
            write_value(out, &jepsen_maps::keyword_txn(event.value().clone()))?;
            match error {
                Some(error) if history.assumes_refusals && cas_failed && *error == refused => {}
                Some(error) => {
                    out.push('\t');
                    write_value(out, error)?;
                }
                // Without an error, the reader would interpret these two cases differently.
                None if cas_failed || may_time_out && event.value().as_str() == Some(TIMED_OUT) => {
                    out.push_str("\tnil");
                }
                None => {}
            }
        }
    }
    out.push('\n');
    Ok(())
}

/// Writes Porcupine's key-value data, without times, nodes, extra fields and the nemesis.
pub(super) fn write_kv(output: &mut impl Write, history: &History) -> Result<(), WriteError> {
    let unrepresentable = |at, why| WriteError::Unrepresentable { format: Format::KvLog, at, why };
    check_kv(history).map_err(|why| unrepresentable(OpIndex(0), why))?;
    for event in history.events().iter().filter(|event| event.process() != Process::Nemesis) {
        let line = kv_line(history, event).map_err(|why| unrepresentable(event.index, why))?;
        writeln!(output, "{line}")?;
    }
    Ok(())
}

/// Fails unless the order of the events is certain without their times.
fn check_order(history: &History) -> Result<(), &'static str> {
    let reordered = || history.with_ties_overlapping().or_else(|| history.in_order_of_times());
    if !history.has_real_time() || reordered().is_some() {
        return Err("the history has no certain real-time order, but the lines would imply one");
    }
    Ok(())
}

/// Fails if the meaning of a history depends on its times or extra fields.
fn check_kv(history: &History) -> Result<(), &'static str> {
    check_order(history)?;
    if history.is_excerpt() || history.ops().any(|op| op.lacks_invocation()) {
        Err("the history is an excerpt, but the lines would look complete")
    } else if !history.initial().is_null() && history.initial().as_str() != Some("") {
        Err("the format has no initial value")
    } else {
        Ok(())
    }
}

fn kv_line(history: &History, event: EventView<'_>) -> Result<String, &'static str> {
    // Porcupine's readers end a string at the first quote.
    let quoted = |text: &str| {
        let plain = |c: char| c != '"' && c != '\\' && !c.is_control();
        text.chars().all(plain).then(|| format!("\"{text}\""))
    };
    let op = history.op_at(event.index);
    if op.is_none_or(|op| op.outcome != EventType::Ok) {
        return Err("each operation must have succeeded");
    }
    if !matches!(event.f().as_str(), "get" | "put" | "append") {
        return Err("operations must be `get`, `put` or `append`");
    }
    let key = op.and_then(|op| op.key()).and_then(Value::as_str).and_then(quoted);
    let key = key.ok_or("keys must be strings without quotes")?;
    let value = match event.value() {
        Value::Null => Some("nil".to_string()),
        Value::Str(text) => quoted(text),
        _ => None,
    };
    let value = value.ok_or("values must be strings without quotes")?;
    let (process, kind, f) = (event.process(), event.kind(), event.f());
    Ok(format!("{{:process {process}, :type :{kind}, :f :{f}, :key {key}, :value {value}}}"))
}
