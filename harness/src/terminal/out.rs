//! Output to stdout and stderr: results go to stdout, everything else to stderr.
//!
//! Texts contain untrusted data, such as values, keys, paths and node names. So all text goes
//! through this module, which replaces invisible characters, including those of terminal escape
//! sequences, by text such as `\u{1b}`. Our own colours are marked by a random word, new in each
//! process, so that no input can contain it. They become escape sequences only at the end.
//!
//! Errors of stdout do not end the program, because the exit code is a result too. [`finish`]
//! returns them at the end. A closed pipe is not an error: nobody reads any more
//! (`quorate show | head`).

use crate::sync::locked;
use crate::text::{visible, visible_json};
use quorate_checkers::verdict::Valid;
use std::fmt::Arguments;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::sync::{LazyLock, Mutex};

/// The first error of stdout. After it nothing more is written.
static FIRST_ERROR: Mutex<Option<io::Error>> = Mutex::new(None);

/// The random word before and after the code of a colour.
static MARK: LazyLock<String> = LazyLock::new(|| format!("{{{:016x}}}", rand::random::<u64>()));

/// Prints bytes unchanged: for data, not for text.
pub fn bytes(bytes: &[u8]) {
    let mut first_error = locked(&FIRST_ERROR);
    if first_error.is_none() {
        *first_error = io::stdout().lock().write_all(bytes).err();
    }
}

/// Flushes stdout. Returns its first error, unless that is a closed pipe.
pub fn finish() -> io::Result<()> {
    let mut first_error = locked(&FIRST_ERROR);
    let error = first_error.take().or_else(|| io::stdout().lock().flush().err());
    error.filter(|error| error.kind() != ErrorKind::BrokenPipe).map_or(Ok(()), Err)
}

/// Prints one line.
pub fn line(text: Arguments<'_>) {
    bytes(format!("{}\n", shown(&text.to_string())).as_bytes());
}

/// Prints one line to stderr. Errors are ignored.
pub fn error_line(text: Arguments<'_>) {
    let _ = io::stderr().lock().write_all(format!("{}\n", shown(&text.to_string())).as_bytes());
}

/// Prints one line to stdout.
#[macro_export]
macro_rules! outln {
    () => { $crate::terminal::out::line(format_args!("")) };
    ($($arg:tt)*) => { $crate::terminal::out::line(format_args!($($arg)*)) };
}

/// Prints one line to stderr.
#[macro_export]
macro_rules! errln {
    ($($arg:tt)*) => { $crate::terminal::out::error_line(format_args!($($arg)*)) };
}

/// Prints a value as pretty JSON.
pub fn json(value: &impl serde::Serialize) -> anyhow::Result<()> {
    json_line(&serde_json::to_string_pretty(value)?);
    Ok(())
}

/// Prints JSON text, and a line break.
pub fn json_line(json: &str) {
    bytes(format!("{}\n", visible_json(json.trim_end())).as_bytes());
}

/// Replaces the marks by our own colours, and makes all other text visible.
fn shown(text: &str) -> String {
    // Marks come in pairs, with the code of a colour between them.
    let parts = text.split(MARK.as_str()).zip([false, true].into_iter().cycle());
    let show = |(part, is_code): (&str, bool)| {
        if is_code { format!("\x1b[{part}m") } else { visible(part) }
    };
    parts.map(show).collect()
}

/// Text styles. They have no effect if stdout is not a terminal with colours, or if `NO_COLOR` is
/// set. Styled text must be printed with [`line()`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Style {
    colour: bool,
}

impl Style {
    /// Creates the style that fits stdout.
    pub fn stdout() -> Style {
        let is_allowed = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        Style { colour: is_allowed && !is_dumb && io::stdout().is_terminal() }
    }

    fn paint(self, code: &str, text: &str) -> String {
        let mark = MARK.as_str();
        if self.colour { format!("{mark}{code}{mark}{text}{mark}0{mark}") } else { text.to_owned() }
    }

    /// Formats a text in the colour of a verdict.
    pub fn verdict(self, valid: Valid, text: &str) -> String {
        match valid {
            Valid::True => self.paint("1;32", text),
            Valid::False => self.paint("1;31", text),
            Valid::Unknown => self.paint("1;33", text),
        }
    }

    /// Formats less important text.
    pub fn dim(self, text: &str) -> String {
        self.paint("2", text)
    }

    /// Formats important text.
    pub fn bold(self, text: &str) -> String {
        self.paint("1", text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_colour_codes_reach_the_terminal() {
        let style = Style { colour: true };
        let red = style.verdict(Valid::False, "a\u{1b}]0;x\u{7}");
        let text = format!("{red} b\u{1b}[2K\u{202e}\n");
        let expected = "\x1b[1;31ma\\u{1b}]0;x\\u{7}\x1b[0m b\\u{1b}[2K\\u{202e}\n";
        assert_eq!(shown(&text), expected);
        assert_eq!(shown(&Style { colour: false }.verdict(Valid::False, "a\u{9b}")), "a\\u{9b}");
    }
}
