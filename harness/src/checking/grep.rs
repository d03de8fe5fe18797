//! Removes what `grep` adds to the lines of a history: line numbers (`-n`), the names of files
//! (`-H`), colours, and the separators between groups of lines (`-A`, `-B`, `-C`).

use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The line between two groups.
const SEPARATOR: &str = "--";

/// The selected lines of a history.
pub(super) struct Selection {
    /// The lines without marks. Separators become empty lines, so errors name the right line.
    pub(super) text: String,
    /// Whether the marks show that lines are missing.
    pub(super) has_gaps: bool,
}

/// Returns the lines of the history in the output of `grep`, or `None` if a text has no marks.
pub(super) fn selection(text: &str) -> Option<Selection> {
    let (length, text) = (text.len(), &without_colours(text));
    let lines = || text.lines().filter(|line| *line != SEPARATOR && !line.is_empty());
    // Lines that matched show where the name of a file ends, even if it has digits and dashes.
    let name = |line| Some(mark(line).strip_suffix(':')?.rsplit_once(':')?.0);
    let names = LazyCell::new(|| lines().filter_map(name).collect::<BTreeSet<_>>());
    let mark = |line| match mark(line) {
        own if own.ends_with(':') => own,
        own => names.iter().rev().find_map(|name| context_mark(line, name)).unwrap_or(own),
    };
    // The dates in a log begin like the numbers of context lines, but some line must have matched.
    let marks = || lines().map(mark);
    // Times look like the numbers of matches, but they repeat, are too large, or are `hh:mm:ss`.
    let is_time = |line| {
        let number = mark(line).trim_matches([' ', ':']).parse::<u64>();
        let repeats =
            || marks().nth(1) == Some(mark(line)) && !line[mark(line).len()..].starts_with('{');
        is_clock(line) || number.is_ok_and(|it| it >= 1_000_000_000 || repeats())
    };
    let has_marks = marks().all(|it| !it.is_empty())
        && marks().any(|it| it.ends_with(':'))
        && !lines().take(1).any(is_time);
    let (mut rest, mut has_gaps, mut next) = (String::new(), false, ("", 1));
    for line in text.split_inclusive('\n') {
        if line.trim_end() == SEPARATOR {
            has_gaps = true;
            rest.push('\n');
            continue;
        }
        let mark = if has_marks { mark(line) } else { "" };
        // A number has the same separator on both sides, unlike that in the name `client-2:`.
        let separator = if mark.ends_with(':') { ':' } else { '-' };
        if let Some(Ok(number)) = mark.rsplit(separator).nth(1).map(|it| it.trim().parse::<u32>()) {
            // Each file has its own numbers.
            let file = mark.rsplitn(3, separator).nth(2).unwrap_or_default();
            has_gaps |= (file, u64::from(number)) != next && number != 1;
            next = (file, u64::from(number) + 1);
        }
        rest.push_str(&line[mark.len()..]);
    }
    (has_marks || has_gaps || text.len() < length).then_some(Selection { text: rest, has_gaps })
}

/// Removes the escape sequences of `--color`, each of which is a colour and then `ESC [ K`.
fn without_colours(text: &str) -> String {
    let plain = |it| str::strip_suffix(it, "m\x1b[K").and_then(|it| it.rsplit_once('\x1b'));
    text.split_inclusive("m\x1b[K").map(|it| plain(it).map_or(it, |(text, _)| text)).collect()
}

/// Returns the beginning `NAME-NUMBER-` of a line of context.
fn context_mark<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    let (number, _) = line.strip_prefix(name)?.strip_prefix('-')?.split_once('-')?;
    number.parse::<u32>().is_ok().then(|| &line[..name.len() + number.len() + 2])
}

/// Checks whether a text begins with a time of day, `hh:mm:ss`.
fn is_clock(text: &str) -> bool {
    let parts = text.split([' ', '.', ',']).next().unwrap_or_default().split(':');
    parts.map(|it| it.len() == 2 && it.parse::<u8>().is_ok()).eq([true; 3])
}

/// Returns the beginning of a line that `grep` may have added. It ends with `:` if the line
/// matched, and with `-` if it is context. The name of a file is recognized before a map, or by the
/// extension of a log.
fn mark(line: &str) -> &str {
    let before_map = line.find(['{', '\u{feff}']).map(|at| &line[..at]);
    // Returns the line up to the character after the number at this place. `-T` aligns it.
    let numbered = |at: usize| {
        let is_aligned = at == 0 || line.contains(":\t") || line.contains("-\t");
        let at = if is_aligned { line.len() - line[at..].trim_start().len() } else { at };
        let digits = line[at..].find(|c: char| !c.is_ascii_digit()).filter(|digits| *digits > 0)?;
        line.get(..=at + digits)
    };
    let ends = [".txt:", ".txt-", ".log:", ".log-", ".edn:", ".edn-"].into_iter();
    // Other names, such as `jepsen.log.gz`, are recognized before a number.
    let is_name = |it: &&str| {
        let is_word = |it: &str| {
            !it.contains(' ')
                && (!it.starts_with(char::is_numeric) || it.ends_with(char::is_alphabetic))
        };
        let is_word = is_word(it) || it.rsplit('/').next().is_some_and(is_word);
        !it.contains(['{', '[', '<'])
            && it.rsplit_once('=').is_none_or(|(_, rest)| rest.contains(['.', '/']))
            && (is_word || it.contains(".log.") || *it == "(standard input)")
    };
    let other = line.split_once(':').map(|it| it.0).filter(is_name).map(|it| it.len() + 1);
    let is_match = |at: &usize| numbered(*at).is_some_and(|it| it.ends_with(':'));
    let first = ends.filter_map(|end| Some(line.find(end)? + end.len())).min();
    let is_in_clock = |at: usize| {
        line.get(at - 3..at + 5).is_some_and(is_clock)
            && !line[at + 5..].starts_with(char::is_numeric)
    };
    // A rotated log has a date or a number after its extension.
    let log = line.find(".log").filter(|at| first.is_none_or(|end| *at < end));
    let rotated = log
        .and_then(|at| Some(at + line[at..].find([':', ' '])? + 1))
        .filter(|at| line[..*at].ends_with(':') && is_match(at) && !is_in_clock(*at));
    let name = rotated.or(first).or(other.filter(is_match)).map(|at| {
        // A date after the name of a file that matched is followed by `-`, not by `:`.
        numbered(at)
            .filter(|it| it.ends_with(&line[at - 1..at]) && !is_clock(line[at..].trim_start()))
            .unwrap_or(&line[..at])
    });
    let number = numbered(0);
    // A path may begin like the number of a line of context.
    let has_both = name.and_then(|it| it.strip_suffix(':')).is_some_and(|it| it.contains(".log:"));
    let marks = [before_map, name, number.filter(|it| !(has_both && it.ends_with('-')))];
    let mut marks = marks.into_iter().flatten().filter(|mark| mark.ends_with([':', '-']));
    let is_word =
        |text: &&str| text.split(':').all(|it| !it.trim_start().contains(char::is_whitespace));
    // A path may have blanks before its extension.
    let is_path = |mark: &&str| {
        let extensions = [".edn", ".json", ".log", ".txt", "input)"].into_iter();
        let at = extensions.filter_map(|it| mark.find(it)).min().or(mark.rfind('/'));
        at.is_some_and(|at| is_word(&&mark[at..]))
    };
    marks.clone().find(is_word).or_else(|| marks.find(is_path)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_marks_of_grep_are_removed() {
        for (text, expected) in [
            ("1:{a}\n2-{b}\n", Some(("{a}\n{b}\n", false))),
            ("1:{a}\n3:{b}", Some(("{a}\n{b}", true))),
            ("{a}\n--\n{b}\n", Some(("{a}\n\n{b}\n", true))),
            ("c-1.edn:{a}\nc-2.edn:{b}\n", Some(("{a}\n{b}\n", false))),
            ("a:1:{a}\na-2-{b}\nb:1:{c}\n", Some(("{a}\n{b}\n{c}\n", false))),
            ("7:0\t:ok\t:read\t{:a 1}\n", Some(("0\t:ok\t:read\t{:a 1}\n", true))),
            ("h.txt:0 :ok\nh.txt:1 :ok\n", Some(("0 :ok\n1 :ok\n", false))),
            ("j.log:7:INFO\nj.log-8-INFO\n", Some(("INFO\nINFO\n", true))),
            ("a b/h.edn:{a}\na b/h.txt:0 :ok\n", Some(("{a}\n0 :ok\n", false))),
            ("1:0 :fail see a.log: x\n", Some(("0 :fail see a.log: x\n", false))),
            ("a b/j.out:2:INFO\n2024-01-10/run1:1:INFO\n", Some(("INFO\nINFO\n", true))),
            ("j.out:7:INFO\nj.out-8-INFO\n", Some(("INFO\nINFO\n", true))),
            ("2024-01-10/a:1:INFO\n2024-01-10/a-2-INFO\n", Some(("INFO\nINFO\n", false))),
            ("j.log:  1:\tINFO\nj.log:  3:\tINFO\n", Some(("\tINFO\n\tINFO\n", true))),
            ("\x1b[32m\x1b[K2\x1b[m\x1b[K:0 :ok\n", Some(("0 :ok\n", true))),
            ("j.log: 12:00:00 INFO\n", Some((" 12:00:00 INFO\n", false))),
            ("1/10/24 9:15:00 INFO\n", None),
            ("12:00:00 INFO\n12:00:01 INFO\n", None),
            ("2019-05-01 12:00:00 INFO\n", None),
            ("1:{a}\n{b}\n", None),
            ("", None),
        ] {
            let selection = super::selection(text);
            let found = selection.as_ref().map(|it| (it.text.as_str(), it.has_gaps));
            assert_eq!(found, expected, "{text}");
        }
    }
}
