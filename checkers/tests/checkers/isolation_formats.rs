//! Tests the formats of sessions: their meaning, and the errors for invalid files.

use quorate_checkers::format::{Format, Options, read, read_cobra, write};
use quorate_checkers::history::{EventType, ParsedHistory};

fn load(bytes: &[u8], format: Format) -> ParsedHistory {
    read(bytes, "h", format, Options::default()).unwrap()
}

/// Asserts that the input is rejected with exactly this message.
#[track_caller]
fn refuse(bytes: &[u8], format: Format, message: &str) {
    let error = read(bytes, "h", format, Options::default()).unwrap_err();
    assert_eq!(error.to_string(), message);
}

/// Formats each transaction as `process outcome value`.
fn lines(loaded: &ParsedHistory) -> Vec<String> {
    let describe = |op: quorate_checkers::history::OpView<'_>| {
        let value = op.complete.map_or_default(|event| event.value().to_string());
        format!("{} {} {value}", op.process(), op.outcome)
    };
    loaded.history.ops().map(describe).collect()
}

#[test]
fn plume_text() {
    let text = "r(1,0,7,1)\nw(1,5,7,1)\n\nw(2,0,8,2)\r\nr(2,0,7,3)\nw(1,6,7,-1)\nr(1,5,7,4)\n";
    let loaded = load(text.as_bytes(), Format::Plume);
    let expected = [
        r#"7 ok [["r",1,null],["w",1,5]]"#,
        r#"8 ok [["w",2,0]]"#,
        r#"7 ok [["r",2,0]]"#,
        r#"7 fail [["w",1,6]]"#,
        r#"7 ok [["r",1,5]]"#,
    ];
    assert_eq!(lines(&loaded), expected);
    assert!(!loaded.history.has_real_time());
    assert_eq!(loaded.notes.len(), 2, "{:?}", loaded.notes);
    // Our own format preserves that the order of events has no meaning.
    let mut lines = Vec::new();
    write(&mut lines, Format::Jsonl, &loaded.history).unwrap();
    assert!(!load(&lines, Format::Jsonl).history.has_real_time());
    let zero = load(b"r(1,0,7,1)", Format::Plume).history;
    assert!(write(Vec::new(), Format::Jsonl, &zero).unwrap().concat().contains("--initial 0"));
    refuse(
        b"r(1,0,7)\n",
        Format::Plume,
        "h:1: column 1: expected `r(key,value,session,txn)` or `w(...)`",
    );
    refuse(b"r(1,0,7,1)\nw(1,x,7,1)", Format::Plume, "h:2: column 1: `x` is not a 64-bit number");
    refuse(
        b"r(1,0,7,1)\nr(1,0,7,2)\nr(1,0,7,1)",
        Format::Plume,
        "h:3: column 1: transaction 1 of session 7 continues after another one: its lines must be \
         consecutive",
    );
}

#[test]
fn awdit_text() {
    let text = "w x 1\n";
    let problem = "h:1: column 3, field `key`: `x` is not a 64-bit number";
    refuse(text.as_bytes(), Format::Awdit, problem);
    let text = "w 1 1\n-----\nr 1 1\nr 2 0\n=====\nr 1 0";
    let loaded = load(text.as_bytes(), Format::Awdit);
    let expected =
        [r#"0 ok [["w",1,1]]"#, r#"0 ok [["r",1,1],["r",2,null]]"#, r#"1 ok [["r",1,null]]"#];
    assert_eq!(lines(&loaded), expected);
    let problem = "h:2: column 1: expected `r key value`, `w key value`, or a line of `-` or `=`";
    refuse(b"w 1 1\nx 1 1", Format::Awdit, problem);
    refuse(b"w 1", Format::Awdit, "h:1: column 1: expected a key and a value");
}

fn dbcop() -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut numbers = |all: &[u64]| all.iter().for_each(|n| bytes.extend(n.to_le_bytes()));
    // The header, three empty texts, and a session with two transactions.
    numbers(&[0, 1, 1, 2, 2, 0, 0, 0, 1, 2, 1]);
    let event = |bytes: &mut Vec<u8>, write: u8, key: u64, value: u64, ok: u8| {
        bytes.push(write);
        bytes.extend(key.to_le_bytes());
        bytes.extend(value.to_le_bytes());
        bytes.push(ok);
    };
    event(&mut bytes, 1, u64::MAX, 4, 1);
    bytes.push(0);
    bytes.extend(2_u64.to_le_bytes());
    event(&mut bytes, 0, 3, 0, 1);
    event(&mut bytes, 0, 3, 9, 0);
    bytes.push(1);
    bytes
}

#[test]
fn dbcop_binary() {
    let bytes = dbcop();
    let loaded = load(&bytes, Format::Dbcop);
    assert_eq!(
        lines(&loaded),
        [r#"0 fail [["w",18446744073709551615,4]]"#, r#"0 ok [["r",3,null]]"#]
    );
    assert_eq!(loaded.notes[0], "omitted unsuccessful reads and writes: 1");
    assert_eq!(Format::detect("a/history.bincode", &bytes), Some(Format::Dbcop));
    for cut in 0..bytes.len() {
        assert!(read(&bytes[..cut], "h", Format::Dbcop, Options::default()).is_err(), "{cut}");
    }
    let longer: Vec<u8> = bytes.iter().copied().chain([0]).collect();
    let message =
        format!("h: byte {}: expected the end of the file after the last session", bytes.len() + 1);
    refuse(&longer, Format::Dbcop, &message);
    let mut flagged = bytes;
    let last = flagged.len() - 1;
    flagged[last] = 7;
    let message = format!("h: byte {}: `committed` is 7: expected 0 or 1", last + 1);
    refuse(&flagged, Format::Dbcop, &message);
}

/// Writes a record of a Cobra log.
fn record(bytes: &mut Vec<u8>, tag: u8, numbers: &[i64]) {
    bytes.push(tag);
    for n in numbers {
        bytes.extend(n.to_be_bytes());
    }
}

#[test]
fn cobra_logs() {
    let mut first = Vec::new();
    record(&mut first, b'S', &[10]);
    record(&mut first, b'W', &[101, -5, 7]);
    record(&mut first, b'C', &[10]);
    record(&mut first, b'S', &[11]);
    record(&mut first, b'W', &[102, -5, 8]);
    let mut second = Vec::new();
    record(&mut second, b'S', &[20]);
    record(&mut second, b'R', &[10, 101, -5, 7]);
    record(&mut second, b'R', &[0, 0xbebe_ebee, 6, 0]);
    record(&mut second, b'C', &[20]);
    assert_eq!(Format::detect("T1.log", &second), Some(Format::Cobra));
    let logs = [(1, "T1.log".to_owned(), &first[..]), (2, "T2.log".to_owned(), &second[..])];
    let loaded = read_cobra(logs).unwrap();
    let expected = [
        r#"1 ok [["w",-5,101]]"#,
        r#"1 info [["w",-5,102]]"#,
        r#"2 ok [["r",-5,101],["r",6,null]]"#,
    ];
    assert_eq!(lines(&loaded), expected);
    let kinds = loaded.history.ops().filter(|op| op.outcome == EventType::Info).count();
    assert_eq!(kinds, 1);
    refuse(b"X", Format::Cobra, "h: byte 1: expected `S`, `W`, `R` or `C`, found byte 88");
    refuse(b"C", Format::Cobra, "h: byte 1: `C` outside a transaction");
    let mut wrong = Vec::new();
    record(&mut wrong, b'S', &[1]);
    record(&mut wrong, b'C', &[2]);
    refuse(&wrong, Format::Cobra, "h: byte 18: `C` of transaction 2 inside transaction 1");
}

#[test]
fn cobra_has_special_ids_for_deletes_and_for_garbage_collection() {
    let mut log = Vec::new();
    record(&mut log, b'S', &[1]);
    for key in [5, 6] {
        record(&mut log, b'W', &[0xabcd_efab, key, 0]);
    }
    for (id, key) in [(0xdead_beef, 5), (0x2333_2333, 7), (0x6666_6666, 8)] {
        record(&mut log, b'R', &[0xbebe_ebee, id, key, 0]);
    }
    record(&mut log, b'C', &[1]);
    let expected =
        r#"0 ok [["w",5,null],["w",6,2882400171],["r",5,null],["r",7,null],["r",8,null]]"#;
    assert_eq!(lines(&load(&log, Format::Cobra)), [expected]);
}

#[test]
fn a_loaded_row_of_cobra_differs_from_a_deleted_one() {
    let mut log = Vec::new();
    record(&mut log, b'S', &[1]);
    record(&mut log, b'R', &[0, 0xbebe_ebee, 5, 0]);
    record(&mut log, b'W', &[0xabcd_efab, 5, 0]);
    record(&mut log, b'R', &[0, 0xdead_beef, 5, 0]);
    record(&mut log, b'C', &[1]);
    let expected = r#"0 ok [["r",5,null],["w",5,2882400171],["r",5,2882400171]]"#;
    assert_eq!(lines(&load(&log, Format::Cobra)), [expected]);
}

#[test]
fn a_failed_action_of_the_nemesis_keeps_an_error() {
    let loaded = load(b"{:process :nemesis :type :fail :f :stop}", Format::Edn);
    assert!(loaded.history.nemesis().next().unwrap().error().is_some());
}

#[test]
fn formats_are_detected_by_their_first_bytes() {
    let detected = |name: &str, head: &str| Format::detect(name, head.as_bytes());
    assert_eq!(detected("x.txt", "r(1,2,3,4)\n"), Some(Format::Plume));
    assert_eq!(detected("x.txt", "w 1 2\n"), Some(Format::Awdit));
    assert_eq!(detected("x.txt", "{:process 0}"), Some(Format::KvLog));
    assert_eq!(detected("x.plume", ""), Some(Format::Plume));
    for format in Format::ALL {
        assert_eq!(Format::from_name(format.name()), Some(format));
    }
}
