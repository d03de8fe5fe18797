//! Removes what `grep` adds to the lines of a history: line numbers (`-n`), the names of files
//! (`-H`), and the separators between groups of lines (`-A`, `-B`, `-C`).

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
    let lines = || text.lines().filter(|line| *line != SEPARATOR && !line.is_empty());
    // The dates in a log begin like the numbers of context lines, but some line must have matched.
    let has_marks =
        lines().all(|line| !mark(line).is_empty()) && lines().any(|line| mark(line).ends_with(':'));
    let (mut rest, mut has_gaps, mut next) = (String::new(), false, 1);
    for line in text.split_inclusive('\n') {
        if line.trim_end() == SEPARATOR {
            has_gaps = true;
            rest.push('\n');
            continue;
        }
        let mark = if has_marks { mark(line) } else { "" };
        if let Some(Ok(number)) = mark.rsplit([':', '-']).nth(1).map(str::parse::<u32>) {
            // Each file has its own numbers.
            has_gaps |= u64::from(number) != next && number != 1;
            next = u64::from(number) + 1;
        }
        rest.push_str(&line[mark.len()..]);
    }
    (has_marks || has_gaps).then_some(Selection { text: rest, has_gaps })
}

/// Returns the beginning of a line that `grep` may have added. It ends with `:` if the line
/// matched, and with `-` if it is context. The name of a file is recognized only before a map.
fn mark(line: &str) -> &str {
    let before_map = line.find('{').map(|at| &line[..at]);
    let number = line.find(|c: char| !c.is_ascii_digit()).filter(|digits| *digits > 0);
    let is_mark = |mark: &&str| mark.ends_with([':', '-']) && !mark.contains(char::is_whitespace);
    let marks = [before_map, number.and_then(|digits| line.get(..=digits))];
    marks.into_iter().flatten().find(is_mark).unwrap_or_default()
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
