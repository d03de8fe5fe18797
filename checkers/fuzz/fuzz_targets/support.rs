//! Checks what holds for every reader and every input.

use quorate_checkers::format::{Format, Options, read, write};
use quorate_checkers::history::History;

/// Reads `bytes` with all options. The history must be well-formed, and must not change when it is
/// written as JSONL and read again.
pub(crate) fn check(bytes: &[u8], format: Format) {
    for flag in [false, true] {
        let options = Options { allow_torn_tail: flag, synthesise: flag, has_gaps: flag };
        let Ok(parsed) = read(bytes, "fuzz", format, options) else { continue };
        let history = parsed.history;
        History::from_events(history.events().to_vec()).expect("well-formed");
        let mut text = Vec::new();
        write(&mut text, Format::Jsonl, &history).expect("JSONL can represent every history");
        let again = read(&text[..], "written", Format::Jsonl, Options::default());
        let again = again.expect("a written history is readable").history;
        assert_eq!(again.operations(), history.operations());
    }
}
