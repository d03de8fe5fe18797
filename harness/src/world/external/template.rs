//! Fills in the placeholders of a target file's commands: `{ip}`, `{peers:{ip}:4000}`, and the
//! file's own options.
//!
//! Any `{word}` is a placeholder, and an unknown one is an error, so that a typo does not reach
//! the database as text. All other braces are text, so that most shell, JSON and configuration
//! files need no escapes: `${word}`, `%{word}`, `{ word }`, `{"a":1}`.

use quorate_targets::names::UnknownName;
use std::collections::BTreeMap;

/// The placeholders of every file, in the order in which errors list them.
pub(super) const PLACEHOLDERS: [&str; 6] = ["node", "number", "ip", "data", "count", "first"];
/// Placeholders that repeat a template for every node, or for every other node.
pub(super) const REPEATED: [&str; 2] = ["all", "peers"];

/// The values of a node's placeholders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// `1` for n1.
    pub number: u16,
    /// Its address.
    pub ip: String,
    /// Its data folder.
    pub data: String,
}

/// The values of all placeholders, for the command of one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope<'a> {
    /// All nodes, ordered by number.
    pub places: &'a [Place],
    /// The index in `places` of the node that runs the command.
    pub at: usize,
    /// The options of the file.
    pub options: &'a BTreeMap<String, String>,
}

/// A placeholder without a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub(super) struct UnknownPlaceholder {
    /// The placeholder as it appears in the template, from its opening brace on.
    pub text: String,
    why: String,
}

impl Scope<'_> {
    /// Fills in all placeholders of a template.
    pub(super) fn render(&self, template: &str) -> Result<String, UnknownPlaceholder> {
        let mut out = String::with_capacity(template.len());
        let mut rest = template;
        while let Some(open) = rest.find('{') {
            let (before, from) = rest.split_at(open);
            out.push_str(before);
            let filled = self.placeholder(from, before.ends_with(['$', '%']), &mut out)?;
            rest = filled.unwrap_or_else(|| {
                out.push('{');
                &from[1..]
            });
        }
        out.push_str(rest);
        Ok(out)
    }

    /// Writes the value of the placeholder at the beginning of `from` to `out`. Returns the text
    /// after it, or `None` if the brace is text.
    fn placeholder<'t>(
        &self,
        from: &'t str,
        escaped: bool,
        out: &mut String,
    ) -> Result<Option<&'t str>, UnknownPlaceholder> {
        let word = word(&from[1..]);
        let rest = &from[1 + word.len()..];
        if word.is_empty() || escaped {
            return Ok(None);
        }
        if let Some(rest) = rest.strip_prefix('}') {
            out.push_str(&self.value(word).ok_or_else(|| self.unknown(word))?);
            return Ok(Some(rest));
        }
        let Some(template) = rest.strip_prefix(':') else { return Ok(None) };
        let Some(end) = closing(template) else { return Ok(None) };
        let (template, rest) = (&template[..end], &template[end + 1..]);
        if REPEATED.contains(&word) {
            out.push_str(&self.repeat(template, word == "peers")?);
            return Ok(Some(rest));
        }
        // Any other `{word:...}` is text, unless it looks like a typo: `{peer:{ip}}`.
        let unknown = UnknownName::new("placeholder", word, REPEATED);
        if template.contains('{') && unknown.nearest().is_some() {
            return Err(self.unknown(word));
        }
        Ok(None)
    }

    fn value(&self, word: &str) -> Option<String> {
        let here = &self.places[self.at];
        match word {
            "node" => Some(format!("n{}", here.number)),
            "number" => Some(here.number.to_string()),
            "ip" => Some(here.ip.clone()),
            "data" => Some(here.data.clone()),
            "count" => Some(self.places.len().to_string()),
            "first" => Some(self.places[0].ip.clone()),
            option => self.options.get(option).cloned(),
        }
    }

    /// Renders the template for each node and joins the results: by its last character if that is
    /// a space or a newline, else by commas.
    fn repeat(&self, template: &str, only_others: bool) -> Result<String, UnknownPlaceholder> {
        let (template, joint) = match template.char_indices().next_back() {
            Some((last, joint @ (' ' | '\n'))) => (&template[..last], joint),
            _ => (template, ','),
        };
        let mut out = String::new();
        for at in (0..self.places.len()).filter(|at| !only_others || *at != self.at) {
            if !out.is_empty() {
                out.push(joint);
            }
            out.push_str(&Scope { at, ..*self }.render(template)?);
        }
        Ok(out)
    }

    fn unknown(&self, word: &str) -> UnknownPlaceholder {
        let options = self.options.keys().map(String::as_str);
        let known = PLACEHOLDERS.into_iter().chain(REPEATED).chain(options);
        let unknown = UnknownName::new("placeholder", word, known);
        let advice = match unknown.nearest() {
            Some(near) => format!("did you mean `{{{near}}}`?"),
            None => format!(
                "if it is text, write `{{ {word} }}`; if it is an option, add it to `options`"
            ),
        };
        let why = format!("unknown placeholder `{{{word}}}`; {advice}");
        UnknownPlaceholder { text: format!("{{{word}"), why }
    }
}

/// Returns the word at the beginning of a text that could name a placeholder or an option.
fn word(text: &str) -> &str {
    let word = text.split(|c| !crate::secret::is_inner(c)).next().unwrap_or_default();
    if word.starts_with(|c: char| c.is_ascii_alphabetic()) { word } else { "" }
}

/// Checks whether an option may have this name. Others could not be used as placeholders.
pub(crate) fn is_word(name: &str) -> bool {
    !name.is_empty() && word(name) == name
}

/// Returns the position of the closing brace, given the text after the opening one.
pub(super) fn closing(text: &str) -> Option<usize> {
    let mut open = 0;
    text.find(|c: char| {
        open += i32::from(c == '{') - i32::from(c == '}');
        open < 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(template: &str) -> Result<String, String> {
        let ip = |number| format!("127.9.0.{number}");
        let place = |number| Place { number, ip: ip(number), data: format!("/tmp/q/n{number}") };
        let places: Vec<Place> = (1..=3).map(place).collect();
        let options = [("sync", "on"), ("fs-type", "x")];
        let options = options.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let scope = Scope { places: &places, at: 1, options: &options };
        scope.render(template).map_err(|error| error.to_string())
    }

    #[test]
    fn placeholders_are_filled_for_the_current_node() {
        for (template, expected) in [
            ("{node} {number} {ip} {data}", "n2 2 127.9.0.2 /tmp/q/n2"),
            ("{count} from {first}, {sync}{fs-type}", "3 from 127.9.0.1, onx"),
            ("{peers:{ip}:4000}", "127.9.0.1:4000,127.9.0.3:4000"),
            (
                "{all:{node}=http://{ip}:1}",
                "n1=http://127.9.0.1:1,n2=http://127.9.0.2:1,n3=http://127.9.0.3:1",
            ),
            ("x {peers:--peer {node} }y", "x --peer n1 --peer n3y"),
            ("[{all:\"a://{ip}\"}]", "[\"a://127.9.0.1\",\"a://127.9.0.2\",\"a://127.9.0.3\"]"),
            ("{all:server.{number}\n}\nEND", "server.1\nserver.2\nserver.3\nEND"),
        ] {
            assert_eq!(render(template).as_deref(), Ok(expected), "{template}");
        }
    }

    #[test]
    fn other_braces_are_plain_text() {
        for text in [
            "${word} ${x:-1} %{word} %{http_code}",
            "{ print $1 } {\"a\":{\"b\":1}} {} { {1} {a:b} {a b}",
            "jetstream { store_dir: x }",
            "{",
            "a}b",
        ] {
            assert_eq!(render(text).as_deref(), Ok(text));
        }
        assert_eq!(render("${x:-{ip}}").as_deref(), Ok("${x:-127.9.0.2}"));
    }

    #[test]
    fn unknown_placeholders_are_explained() {
        let error = |template| render(template).unwrap_err();
        assert_eq!(error("{noed}"), "unknown placeholder `{noed}`; did you mean `{node}`?");
        assert!(error("awk '{print}'").contains("write `{ print }`"));
        assert!(error("{peer:{ip}}").contains("`{peers}`"));
        assert!(error("{all:{pi}}").contains("`{ip}`"));
    }
}
