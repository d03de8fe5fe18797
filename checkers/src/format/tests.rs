//! Tests how other formats are converted into ours, and which notes are reported.

use super::*;
use crate::history::{EventView, Process};
use crate::value::Value;

fn load(text: &str, format: Format) -> ParsedHistory {
    read(text.as_bytes(), "h", format, Options::default()).unwrap()
}

/// Checks that `text` is refused with exactly this message.
#[track_caller]
fn refuse(format: Format, text: &str, message: &str) {
    let error = read(text.as_bytes(), "h", format, Options::default()).unwrap_err();
    assert_eq!(error.to_string(), message, "{text}");
}

fn written(history: &History, format: Format) -> String {
    let mut out = Vec::new();
    write(&mut out, format, history).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn reads_all_edn_variants_that_jepsen_writes() {
    let lines = "{:type :invoke, :f :read, :value [3 nil], :process 2, :time 5, :index 0}\n\
                 {:type :info, :f :start, :value {\"n1\" #{\"n2\"}}, :process :nemesis, :time 6, :index 1}\n\
                 {:type :ok, :f :read, :value [3 7], :process 2, :time 9, :index 2, :error nil, :a/b :c}\n";
    let expected = "{\"index\":0,\"time\":5,\"process\":2,\"type\":\"invoke\",\"f\":\"read\",\"key\":3,\"value\":null}\n\
                    {\"index\":1,\"time\":6,\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"start\",\"value\":{\"n1\":[\"n2\"]}}\n\
                    {\"index\":2,\"time\":9,\"process\":2,\"type\":\"ok\",\"f\":\"read\",\"key\":3,\"value\":7,\"a/b\":\"c\"}\n";
    let records = lines.replace("{:type", "#jepsen.history.Op{:type");
    for text in [
        lines.to_string(),
        format!("[{lines}]"),
        format!("; a comment\n ({lines}) ; the end"),
        format!("\u{feff}[{}]\n", lines.replace("}\n", "},")),
        records.clone(),
        format!("[{records}]"),
    ] {
        let loaded = load(&text, Format::Edn);
        assert_eq!(written(&loaded.history, Format::Jsonl), expected, "{text}");
        assert_eq!(loaded.notes, ["2 events had a value that was read as a tuple `[key value]`"]);
    }
    let invoked = load(&lines.replace(":type :info", ":type :invoke"), Format::Edn);
    assert_eq!(written(&invoked.history, Format::Jsonl), expected);
    let again = written(&load(lines, Format::Edn).history, Format::Edn);
    let keyed = lines.replace("[3 nil]", "nil, :key 3").replace("[3 7]", "7, :key 3");
    assert_eq!(again, keyed.replace(", :error nil", ""));
    for empty in ["", " ; nothing", "[]", "()"] {
        assert_eq!(load(empty, Format::Edn).history.events().len(), 0);
    }
}

#[test]
fn pairs_in_our_own_files_are_not_tuples() {
    let lines = "{\"time\":0,\"process\":0,\"type\":\"invoke\",\"f\":\"add\",\"value\":[3,4]}\n\
                 {\"time\":0,\"process\":0,\"type\":\"ok\",\"f\":\"add\",\"value\":[3,4]}\n";
    let history = load(lines, Format::Jsonl).history;
    for format in [Format::Edn, Format::ElleJson] {
        let text = written(&history, format);
        assert_eq!(text.matches("quorate/tuples").count(), 1, "{text}");
        assert_eq!(load(&text, format).history.events(), history.events());
    }
    let error = write(Vec::new(), Format::JepsenLog, &history).unwrap_err().to_string();
    assert!(error.contains("would be mistaken for tuples"), "{error}");
}

#[test]
fn losses_are_reported() {
    let edn = "{:type :invoke, :f :add, :value #{:b 1}, :key \\x, :process 0, :time 3, :index 0}\n";
    let history = load(edn, Format::Edn).history;
    let notes = |format| write(Vec::new(), format, &history).unwrap();
    assert_eq!(notes(Format::Edn), [""; 0]);
    let lost = "1 event had types that JSON lacks, such as keywords or sets, which became strings \
                or lists";
    assert_eq!(notes(Format::ElleJson), [lost]);
    assert_eq!(notes(Format::Jsonl), [lost]);
    let log = load("0 :invoke :read nil", Format::JepsenLog).history;
    assert_eq!(write(Vec::new(), Format::JepsenLog, &log).unwrap(), [""; 0]);
}

#[test]
fn elle_json_may_be_a_list_or_lines() {
    let list = "[{\"type\":\"invoke\",\"f\":\"txn\",\"value\":[[\"r\",\"x\",null]],\"process\":0,\"time\":1,\"index\":0},\n\
                {\"type\":\"ok\",\"f\":\"txn\",\"value\":[[\"r\",\"x\",[1]]],\"process\":0,\"time\":2,\"index\":1}]\n";
    let history = load(list, Format::ElleJson).history;
    assert_eq!(written(&history, Format::ElleJson), list);
    let lines = list.trim().trim_matches(['[', ']']).replace("},\n", "}\n");
    assert_eq!(load(&lines, Format::ElleJson).history.events(), history.events());
    let edn = "{:type :invoke, :f :txn, :value [[:r \"x\" nil]], :process 0, :time 1, :index 0}\n\
               {:type :ok, :f :txn, :value [[:r \"x\" [1]]], :process 0, :time 2, :index 1}\n";
    assert_eq!(written(&history, Format::Edn), edn);
    assert_eq!(load(edn, Format::Edn).history.events(), history.events());
    for empty in ["", "[]", " [ ] "] {
        assert_eq!(load(empty, Format::ElleJson).history.events().len(), 0);
    }
}

#[test]
fn missing_fields_are_filled_in_and_reported() {
    let text = "{:type :invoke :value [[:append 1 1] [:r 2 nil]] :index 10 :time 7}\n\
                {:type :invoke :value [[:append 1 2]] :index 12 :time -1}\n\
                {:type :ok :value [[:append 1 1] [:r 2 [3]]] :index 13 :time 5}\n";
    let ParsedHistory { history, notes } = load(text, Format::Edn);
    let processes: Vec<Process> = history.events().iter().map(EventView::process).collect();
    assert_eq!(processes, [0, 1, 0].map(Process::Client));
    assert_eq!(history.events().get(2).unwrap().time().0, 7);
    assert_eq!(
        history.events().get(2).unwrap().extra(),
        [("original-index".into(), Value::Int(13)), ("original-time".into(), Value::Int(5))]
    );
    assert_eq!(
        notes,
        [
            "3 events got a new index; the old one is in the field `original-index`",
            "1 event had an earlier time than the previous event and got its time",
            "3 events had no `f`, so `txn` was assumed",
            "3 events had no process and got one",
            "1 event had no time and got that of the previous event",
        ]
    );
}

#[test]
fn errors_name_the_line_and_the_problem() {
    let good = "{:type :invoke, :f :read, :process 0}\n";
    let edn = |line: &str, message: &str| refuse(Format::Edn, &format!("{good}{line}"), message);
    edn("{:type :ok :f :read", "h:2: the last line is cut off at column 20");
    edn("{:type :ok :f :read\n", "h:3: column 1: the text ends before `{` is closed");
    edn("{:type :ok :f :read]\n", "h:2: column 20: unmatched `]`");
    edn("17\n", "h:2: column 1: expected a map, found an integer");
    edn("{1 2}\n", "h:2: column 1: expected a field's name, found 1");
    edn("\n\n{:f :read}\n", "h:4: field `type` is missing: expected invoke, ok, fail or info");
    edn("{:type :ok}\n", "h:2: field `f` is missing: expected the operation's name, a string");
    edn("{:type :done}\n", "h:2: field `type`: expected invoke, ok, fail or info, found \"done\"");
    edn(
        "{:type :ok :f :read :process 5}\n",
        "h:2: field `type`: `ok` of process 5 (event 1) completes nothing: the process has no open operation",
    );
    refuse(
        Format::Edn,
        &format!("[{good}"),
        "h:2: column 1: the text ends before the list is closed",
    );
    refuse(Format::Edn, &format!("[{good}] 1"), "h:2: column 3: expected a map, found an integer");
    refuse(Format::ElleJson, "[{\"a\":1,\"a\":2}]", "h:1: duplicate field `a`");
    refuse(Format::ElleJson, "[1", "h:1: column 2: expected a map, found an integer");
    refuse(Format::ElleJson, "[", "h:1: column 2: the text ends too early");
    let log = |text: &str, message: &str| refuse(Format::JepsenLog, text, message);
    log(
        "0 :invoke :read nil\nhello",
        "h:2: column 1: expected `INFO  jepsen.util - ` or a process and a type",
    );
    log("0 :invoke :read", "h:1: field `value` is missing: expected a line `process type f value`");
    for (end, certain) in [("1", Some(1)), ("1\n", None), ("[1]", None)] {
        let log = load(&format!("0 :invoke :read nil\n0 :ok :read {end}"), Format::JepsenLog);
        assert_eq!(log.notes.iter().any(|note| note.contains("cut off")), certain.is_some());
        assert_eq!(log.history.without_cut_line().map(|rest| rest.events().len()), certain);
    }
    let error = read(&b"{}\n\xff"[..], "h", Format::Edn, Options::default()).unwrap_err();
    assert_eq!(error.to_string(), "h:2: column 1: not UTF-8");
}

#[test]
fn only_the_data_of_a_log_must_be_utf8() {
    let count = |rest: &[u8]| {
        let bytes = [&b"0 :invoke :read nil\n"[..], rest].concat();
        let log = read(bytes.as_slice(), "h", Format::JepsenLog, Options::default());
        log.map(|log| log.history.events().len()).map_err(|error| error.to_string())
    };
    assert_eq!(count(b"WARN \xbf\xcd\nCaused by: \xd5\xd2\n0 :ok :read 1\n"), Ok(2));
    assert_eq!(count(b"INFO [\xbf] jepsen.util: 0 :info :read nil\tlost: \xbf\n\xd5\n"), Ok(2));
    assert_eq!(count("0 :ok :read \"\u{fffd}\"\n".as_bytes()), Ok(2));
    let refused = |column: usize| Err(format!("h:2: column {column}: not UTF-8"));
    assert_eq!(count(b"0 :ok :read \"\xbf\"\n"), refused(14));
    assert_eq!(count(b"0 :fail :read nil\t[:precondition-failed \"\xbf\"]\n"), refused(42));
    assert_eq!(count(b"INFO  quorate.fields - {:node \"\xbf\"}\n"), refused(32));
    assert_eq!(count(b"\xff\xfeI\0N\0"), refused(1));
}

#[test]
fn torn_tail_of_json_lines_is_omitted_on_request() {
    let options = Options { allow_torn_tail: true, ..Options::default() };
    for (format, good, torn) in [
        (Format::Edn, "{:type :invoke, :f :read, :process 0}\n", "{:type :ok, :f"),
        (Format::ElleJson, "{\"type\":\"invoke\",\"f\":\"r\",\"process\":0}\n", "{\"type\":\"o"),
        (
            Format::JepsenLog,
            "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n",
            "INFO  jepsen.util - 0\t:o",
        ),
        (
            Format::Jsonl,
            "{\"type\":\"invoke\",\"f\":\"r\",\"process\":0,\"time\":0}\n",
            "{\"type\":\"o",
        ),
    ] {
        let text = format!("{good}{torn}");
        read(text.as_bytes(), "h", format, Options::default()).unwrap_err();
        let loaded = read(text.as_bytes(), "h", format, options);
        assert_eq!(loaded.is_ok(), format == Format::Jsonl, "{format}");
        if let Ok(loaded) = loaded {
            assert_eq!(loaded.history.events().len(), 1, "{format}");
            assert!(loaded.notes.iter().any(|note| note.contains("cut off")), "{:?}", loaded.notes);
        }
        let broken = format!("{good}{torn}\n{good}");
        read(broken.as_bytes(), "h", format, options).unwrap_err();
    }
}

#[test]
fn timed_out_may_be_an_ordinary_value() {
    let history = load("0 :invoke :read nil\n0 :ok :read \"timed-out\"", Format::JepsenLog).history;
    assert_eq!(history.op(0).output(), Some(&"timed-out".into()));
    let history = load("0 :invoke :write \"timed-out\"", Format::JepsenLog).history;
    assert!(written(&history, Format::JepsenLog).ends_with("\"timed-out\"\n"));
}

#[test]
fn conventions_of_jepsens_log_are_applied() {
    let text = "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n\
                INFO  jepsen.core - Run complete, writing\n\
                INFO  jepsen.util - 1   :invoke :cas [1 2]\n\
                INFO  jepsen.util - 0\t:fail\t:read\t:timed-out\n\
                INFO  jepsen.util - :nemesis\t:info\t:start\t\"Cut off\"\n\
                INFO  jepsen.util - 1\t:fail\t:cas\t[1 2]\n\
                INFO  jepsen.util - 1\t:invoke\t:write\t4\n\
                INFO  jepsen.util - 1\t:info\t:write\t:timed-out\n";
    let ParsedHistory { history, notes } = load(text, Format::JepsenLog);
    let expected = "{\"index\":2,\"time\":0,\"process\":0,\"type\":\"fail\",\"f\":\"read\",\"value\":null,\"error\":\"timed-out\"}\n\
                    {\"index\":3,\"time\":0,\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"start\",\"value\":\"Cut off\"}\n\
                    {\"index\":4,\"time\":0,\"process\":1,\"type\":\"fail\",\"f\":\"cas\",\"value\":[1,2],\"error\":[\"precondition-failed\"]}\n\
                    {\"index\":5,\"time\":0,\"process\":1,\"type\":\"invoke\",\"f\":\"write\",\"value\":4}\n\
                    {\"index\":6,\"time\":0,\"process\":1,\"type\":\"info\",\"f\":\"write\",\"value\":4,\"error\":\"timed-out\"}\n";
    assert!(written(&history, Format::Jsonl).ends_with(expected));
    let skipped = "1 event came from other parts of the log, which are ignored";
    assert!(notes.iter().any(|note| note == skipped), "{notes:?}");
    let core = "INFO  jepsen.core - Run complete, writing\n";
    let plain = text
        .replace(core, "")
        .replace("1   :invoke :cas", "1\t:invoke\t:cas\t")
        .replace("\t ", "\t");
    assert_eq!(written(&history, Format::JepsenLog), plain);
    // In `history.txt` and in newer logs, a refusal needs its error.
    for prefix in ["", "2026-01-01 10:00:00,000{GMT}\tINFO\t[jepsen worker 0] jepsen.util: "] {
        let other = plain.replace("INFO  jepsen.util - ", prefix);
        assert!(load(&other, Format::JepsenLog).history.event(OpIndex(4)).error().is_none());
        let failed = ":fail\t:cas\t[1 2]";
        let refused = other.replace(failed, &format!("{failed}\t[\"precondition-failed\"]"));
        assert_eq!(load(&refused, Format::JepsenLog).history.events(), history.events());
    }
}

#[test]
fn unrepresentable_events_are_errors() {
    let history = load("{:type :invoke :f :get :key \"0\" :process 0}", Format::KvLog).history;
    let refuse = |history: &History, format, end: &str| {
        let error = write(Vec::new(), format, history).unwrap_err();
        assert_eq!(error.to_string(), format!("event 0 cannot be represented in the format {end}"));
    };
    refuse(&history, Format::JepsenLog, "jepsen-log: the format has no keys");
    refuse(&history, Format::KvLog, "kv-log: each operation must have succeeded");
    let kv = "{:process 0, :type :invoke, :f :append, :key \"0\", :value \"x 0 0 y\"}\n\
              {:process 0, :type :ok, :f :append, :key \"0\", :value \"x 0 0 y\"}\n";
    let history = load(kv, Format::KvLog).history;
    assert_eq!(written(&history, Format::KvLog), kv);
    let unordered = load(&kv.replace('}', " :real-time false}"), Format::KvLog).history;
    write(Vec::new(), Format::KvLog, &unordered).unwrap_err();
    for field in
        [":synthetic true", ":arbitrary-ties true", ":original-time 5", ":index 7", ":initial 5"]
    {
        let marked = load(&kv.replacen('}', &format!(" {field}}}"), 1), Format::KvLog).history;
        write(Vec::new(), Format::KvLog, &marked).unwrap_err();
    }
    let late = load("{:type :invoke :f :get :process 0 :original-time 5}", Format::Edn).history;
    write(Vec::new(), Format::JepsenLog, &late).unwrap_err();
    let quotes = load(&kv.replace("x 0", "x\\\"0"), Format::KvLog).history;
    refuse(&quotes, Format::KvLog, "kv-log: values must be strings without quotes");
}

#[test]
fn formats_are_detected_by_name_and_content() {
    let check = |file: &str, head: &str, expected: Option<Format>| {
        assert_eq!(Format::detect(file, head.as_bytes()), expected, "{file} {head}");
    };
    check("a/history.jsonl", "{\"index\":0", Some(Format::Jsonl));
    check("history.jsonl", "", Some(Format::Jsonl));
    check("h.json", "\u{feff} [ {\"type\"", Some(Format::ElleJson));
    check("h.json", "{\"type\"", Some(Format::ElleJson));
    check("h.jsonl", "{\n  \"type\"", Some(Format::ElleJson));
    check("h.edn", "{:type", Some(Format::Edn));
    check("h.edn", "[{:type", Some(Format::Edn));
    check("h.edn", "; hi", Some(Format::Edn));
    check("h.edn", "#jepsen", Some(Format::Edn));
    check("h.log", "INFO  jepsen.util - 0", Some(Format::JepsenLog));
    check("history.txt", "0\t:invoke", Some(Format::JepsenLog));
    check("c01.txt", "{:process 0", Some(Format::KvLog));
    check("h.log", "{\"index\":0", Some(Format::Jsonl));
    check("h", "[{\"type\"", Some(Format::ElleJson));
    check("h", "({:type", Some(Format::Edn));
    check("h", "", Some(Format::Jsonl));
    check("h", "what is this", None);
    check("h", "[1,2]", None);
    check("h.jsonl", "[1,2]", Some(Format::Jsonl));
    for format in Format::ALL {
        assert_eq!(Format::from_name(format.name()), Some(format));
    }
}

#[test]
fn errors_printed_as_plain_text_are_text() {
    let error = |text: &str| {
        let log = format!("0 :invoke :read nil\n0 :info :read nil {text}\n");
        let read = read(log.as_bytes(), "h", Format::JepsenLog, Options::default()).unwrap();
        read.history.events().get(1).unwrap().error().cloned().unwrap()
    };
    assert_eq!(error("no answer"), Value::str("no answer"));
    assert_eq!(error("refused [n1, port 80"), Value::str("refused [n1, port 80"));
    let trace = "java.io.IOException: closed\n  at Client";
    assert_eq!(error(trace), Value::str(trace));
    assert_eq!(error("timeout:\n503 Unavailable"), Value::str("timeout:\n503 Unavailable"));
    assert_eq!(error("[:timeout 5]").as_list().map(<[Value]>::len), Some(2));
}

#[test]
fn logs_of_all_versions_of_jepsen_are_read() {
    for line in [
        "INFO  jepsen.util - 0\t:invoke\t:write\t1\n",
        "INFO [2026-01-01 10:00:00,000] jepsen worker 0 - jepsen.util 0\t:invoke\t:write\t1\n",
        "2026-01-01 10:00:00,000{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:invoke\t:write\t1\n",
        "INFO jepsen.print: 0\t:invoke\t:write\t1\t; in jepsen.util$retry\n",
        "0\t:invoke\t:write\t1\n",
    ] {
        let log = format!("2026-01-01 10:00:00,000{{GMT}}\tINFO\t[main] jepsen.core: Run\n{line}");
        let read = read(log.as_bytes(), "h", Format::JepsenLog, Options::default()).unwrap();
        assert_eq!(read.history.events().first().unwrap().value(), &Value::Int(1), "{line}");
    }
}

#[test]
fn the_nemesis_may_name_its_operations_with_any_value() {
    let edn = load("{:type :info :f [\"parts\" :start] :process :nemesis}", Format::Edn);
    let log = load(":nemesis :info [\"parts\" :start] nil\n", Format::JepsenLog);
    assert_eq!(edn.history.events(), log.history.events());
}

#[test]
fn a_completion_may_be_missing_only_in_a_gap() {
    for (next, is_read) in [(1, false), (2, true)] {
        let event = |index: u32| format!("{{:index {index} :type :invoke :f :read :process 0}}");
        let text = event(0) + &event(next);
        assert_eq!(read(text.as_bytes(), "h", Format::Edn, Options::default()).is_ok(), is_read);
    }
}

#[test]
fn a_completion_after_a_gap_may_be_that_of_another_key() {
    let text = "{:index 0 :type :invoke :f :read :key 1 :process 0}
                {:index 3 :type :ok :f :read :key 2 :process 0}";
    let options = Options { synthesise: true, ..Options::default() };
    assert_eq!(read(text.as_bytes(), "h", Format::Edn, options).unwrap().history.ops().len(), 2);
}

#[test]
fn the_end_of_a_merged_file_is_an_excerpt() {
    let text = "{:index 2 :original-index 0 :type :invoke :f :read :process 1}";
    assert!(load(text, Format::Edn).history.lacks_beginning());
}

#[test]
fn parts_without_times_have_no_order_after_a_part_of_the_nemesis() {
    let events = [(1, ":nemesis"), (0, "0"), (1, "1"), (0, "2")].map(|(index, process)| {
        let kind = if process == ":nemesis" { "info" } else { "invoke" };
        format!("{{:index {index} :type :{kind} :f :read :process {process}}}")
    });
    assert!(!load(&events.concat(), Format::Edn).history.has_real_time());
}

#[test]
fn one_incomplete_part_makes_an_excerpt() {
    // Each client has the indices of its invocations.
    for (clients, is_excerpt) in [
        ("0 2; 0", false),
        ("1 3; 0 2", false),
        ("0 4; 2 6", false),
        ("0 2; 2", true),
        ("0 2; 8", true),
        ("0 2; 0 4", true),
        ("0; 0 2; 2", true),
    ] {
        let mut lines = Vec::new();
        for (process, indices) in clients.split("; ").enumerate() {
            for (at, index) in indices.split(' ').enumerate() {
                let (index, time) = (index.parse::<u32>().unwrap(), 10 * at + process);
                let rest = format!(":time {time} :process {process} :f :read");
                lines.push(format!("{{:index {index} :type :invoke {rest}}}"));
                lines.push(format!("{{:index {} :type :ok {rest}}}", index + 1));
            }
        }
        let history = load(&lines.concat(), Format::Edn).history;
        assert_eq!(history.is_excerpt(), is_excerpt, "{clients}");
    }
}
