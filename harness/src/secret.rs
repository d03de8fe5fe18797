//! Keeps passwords out of everything that Quorate stores, prints or passes as an argument.
//!
//! As soon as a target is read, `$QUORATE_PASSWORD` replaces each password in it. The plan, the
//! report and the command that repeats the run contain only this variable. The original texts
//! exist in this process, which looks them up again. Users can set the variable and write it
//! themselves. Nodes and clients know the originals, too, so their output is [masked](mask).

use crate::sync::locked;
use crate::text;
use base64::prelude::{BASE64_STANDARD, Engine};
use reqwest::Url;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;

/// The variable that replaces passwords.
pub const VARIABLE: &str = "QUORATE_PASSWORD";
/// The variable, as it appears in texts.
pub const MARK: &str = "$QUORATE_PASSWORD";
/// Names of options, parameters and variables that contain a password end like this.
const NAMES: &str = "password passwd pwd _pass secret token api_key apikey secret_key secretkey \
                     secret_access_key requirepass masterauth passphrase dbpass sshpass";
/// Schemes that begin like this have no `@` in their paths, so it ends a password.
const DATABASES: [&str; 7] = ["postgres", "mysql", "mariadb", "redis", "nats", "etcd", "amqp"];
/// These values are no passwords, whatever their name is. The last ends a masked URL in an error.
const HARMLESS: [&str; 5] = ["", "true", "false", MARK, "$QUORATE_PASSWORD):"];
/// Shorter passwords are not masked, because they also occur in ordinary words and numbers.
const MASKED_MIN: usize = 4;

/// The passwords that were replaced.
static PASSWORDS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
/// The original texts, by the texts that replaced them.
static HIDDEN: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// Replaces all passwords in a URL or a target file. Those that overlap share one variable.
pub fn hide(text: &str) -> String {
    let found = passwords(text);
    if found.is_empty() {
        return text.to_owned();
    }
    let (mut shown, mut at) = (String::new(), 0);
    for range in &found {
        shown.extend(text.get(at..range.start).map(|gap| format!("{gap}{MARK}")));
        at = range.end.max(at);
        let password = &text[range.clone()];
        // The escapes of TOML are those of JSON.
        let parsed = serde_json::from_str(&format!("\"{password}\"")).ok();
        // A shell or a parser may end the password earlier, or remove the space around it.
        let bare =
            password.trim_start_matches('\\').trim().split([')', '|', '<', '>', '}', ',']).next();
        let forms = [password.to_owned(), decode(password), password.replace("}}", "}")];
        let forms = forms.into_iter().chain(parsed);
        locked(&PASSWORDS).extend(forms.chain(bare.map(str::to_owned)));
    }
    shown.push_str(&text[at..]);
    locked(&HIDDEN).insert(shown.clone(), text.to_owned());
    shown
}

/// Replaces the passwords in a message, which may quote any argument. Each word is searched by
/// itself, so that prose such as `using password: YES` stays as it is.
pub fn hide_words(message: &str) -> String {
    let logins = std::env::args_os().filter_map(|it| password_of_login(it.to_str()?));
    let hidden = format!("{MARK}@");
    let message = logins.fold(message.to_owned(), |text, it| text.replace(&(it + "@"), &hidden));
    message.split_inclusive(char::is_whitespace).map(hide).collect()
}

/// Finds the password of an argument that is not a URL but has the form `USER:PASSWORD@HOST`.
fn password_of_login(argument: &str) -> Option<String> {
    let (login, _) = argument.trim_start_matches("ssh:").rsplit_once('@')?;
    let (_, password) = login.split_once(':').filter(|(user, _)| !user.contains('/'))?;
    (!password.is_empty() && !login.contains("://")).then(|| password.to_owned())
}

/// Masks the passwords in all parts of an error. Drivers often quote their URL.
pub(crate) fn mask_error(error: &mut Json) {
    match error {
        Json::String(text) => *text = mask(text),
        Json::Array(parts) => parts.iter_mut().for_each(mask_error),
        Json::Object(parts) => {
            parts.values_mut().for_each(mask_error);
            *parts = std::mem::take(parts).into_iter().map(|it| (mask(&it.0), it.1)).collect();
        }
        Json::Number(it) if mask(&it.to_string()) != it.to_string() => {
            *error = mask(&it.to_string()).into();
        }
        _ => {}
    }
}

/// Replaces the known passwords in the output of a node or a client, whatever surrounds them.
pub fn mask(output: &str) -> String {
    let mut passwords: Vec<String> = locked(&PASSWORDS).iter().cloned().collect();
    passwords.extend(std::env::var(VARIABLE));
    passwords.retain(|password| password.len() >= MASKED_MIN);
    // In JSON, Python also escapes all but ASCII, and Go the characters of HTML.
    let escapes: [fn(char) -> bool; 3] = [|_| false, |c| !c.is_ascii(), |c| "<>&".contains(c)];
    let forms = passwords.iter().flat_map(|it| escapes.map(|more| in_json(it, more)));
    // An error that quotes JSON may itself be quoted.
    let forms = forms.flat_map(|it| [in_json(&it, |_| false), it]);
    let in_urls = |it: &String| [text::url(it), text::url(it).replace('/', "%2F")];
    let forms = forms.chain(passwords.iter().flat_map(in_urls));
    let in_python = passwords.iter().map(|it| it.replace('\\', r"\\"));
    let forms: BTreeSet<String> = forms.chain(in_python).chain(passwords.clone()).collect();
    let mut passwords = Vec::from_iter(forms);
    // The longest first, because one may contain another.
    passwords.sort_by_key(String::len);
    passwords.iter().rfold(output.to_owned(), |output, password| output.replace(password, MARK))
}

/// Returns a password as it appears in a JSON string, in which `more` characters are escaped.
fn in_json(password: &str, more: fn(char) -> bool) -> String {
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        _ if more(c) => text::json_escape(c),
        _ => c.into(),
    };
    password.chars().map(escape).collect()
}

/// Returns the user or the password of a URL without its escapes.
pub fn decode(part: &str) -> String {
    text::from_url(&part.replace('+', "%2B"))
}

/// Returns the original of a text.
pub fn reveal(shown: &str) -> String {
    locked(&HIDDEN).get(shown).cloned().unwrap_or_else(|| shown.to_owned())
}

/// Replaces the passwords in the value of an option.
pub fn hide_option(name: &str, value: &str) -> String {
    if !is_secret(name) || HARMLESS.contains(&value) {
        return hide(value);
    }
    locked(&PASSWORDS).insert(value.to_owned());
    locked(&HIDDEN).insert(format!("{name}={MARK}"), value.to_owned());
    MARK.to_owned()
}

/// Returns the original value of an option, or that of the variable.
pub fn reveal_option(name: &str, shown: &str) -> String {
    if shown != MARK {
        return reveal(shown);
    }
    let original = locked(&HIDDEN).get(&format!("{name}={MARK}")).cloned();
    original.or_else(|| std::env::var(VARIABLE).ok()).unwrap_or_else(|| MARK.to_owned())
}

/// Replaces the passwords in the arguments of a program.
pub fn hide_arguments(arguments: &[String]) -> Vec<String> {
    let is_flag = |name: &str| name.starts_with('-') && !name.contains('=') && is_secret(name);
    let (mut shown, mut before) = (Vec::<String>::new(), "");
    for argument in arguments {
        shown.push(match argument.split_once('=') {
            Some((name, value)) if is_flag(name) => format!("{name}={}", hide_option(name, value)),
            _ if is_flag(before) && !argument.starts_with("--") => hide_option(before, argument),
            _ => hide(argument),
        });
        before = argument.as_str();
    }
    // As a whole, because two arguments may differ only in their passwords.
    locked(&HIDDEN).insert(shown.join("\0"), arguments.join("\0"));
    shown
}

/// Returns the original arguments of a program, or those with the password of the variable.
pub fn reveal_arguments(shown: &[String]) -> Vec<String> {
    let password = std::env::var(VARIABLE).unwrap_or_else(|_| MARK.to_owned());
    let original = reveal(&shown.join("\0")).replace(MARK, &password);
    original.split('\0').take(shown.len()).map(str::to_owned).collect()
}

/// Refuses a revealed text that needs the variable, unless that is set. `what` names its part.
pub fn require(what: &str, text: &str) -> Result<(), String> {
    let is_missing = text.contains(MARK) && std::env::var(VARIABLE).is_err();
    if is_missing { Err(format!("{what} is missing: set {VARIABLE}")) } else { Ok(()) }
}

/// Returns a URL with its password. That of a running server may also be in the variable alone.
pub fn reveal_url(shown: &str, is_running: bool) -> Result<Url, String> {
    let mut url = reveal(shown);
    let variable = std::env::var(VARIABLE).ok();
    let may_lack_password = is_running && !url.contains(MARK);
    if url.contains(MARK) {
        require(&format!("the password of {shown}"), &url)?;
        let password = text::url(variable.as_deref().unwrap_or_default()).replace('/', "%2F");
        url = url.replace(MARK, &password);
        locked(&PASSWORDS).insert(password);
    }
    // PostgreSQL allows several hosts, each with a port. For `Url`, they must look like one name.
    let hosts = url.split(['/', '?']).nth(2).and_then(|it| it.rsplit('@').next());
    if let Some(hosts) = hosts.filter(|it| url.starts_with("postgres") && it.contains(',')) {
        url = url.replacen(hosts, &hosts.replace(':', "%3A"), 1);
    }
    let how = "in a password, write `#` as %23, `?` as %3F and `/` as %2F; in a name, `@` as %40";
    let hint = if url.contains('@') { format!("; {how}") } else { String::new() };
    let hidden = || hide(&mask(shown));
    let mut url =
        Url::parse(&url).map_err(|error| format!("{} is not a URL: {error}{hint}", hidden()))?;
    // Errors of clients quote the URL with the escapes that the parser has added.
    let escaped = url.as_str();
    locked(&PASSWORDS).extend(passwords(escaped).into_iter().map(|at| escaped[at].to_owned()));
    if url.host_str().is_none_or(str::is_empty) {
        return Err(format!("{} has no host", hidden()));
    }
    let is_in_path = url.path().contains('@') && DATABASES.iter().any(|it| shown.starts_with(it));
    let is_in_fragment = url.fragment().is_some_and(|it| it.contains('@'));
    if is_in_path || is_in_fragment || url.query_pairs().any(|(name, _)| name.contains('@')) {
        return Err(format!("{}: {how}", hidden()));
    }
    if let Some(password) = variable.filter(|_| may_lack_password && url.password().is_none()) {
        // Cannot fail, because the URL has a host.
        let _ = url.set_password(Some(&password.replace('%', "%25")));
    }
    // An HTTP server may quote the header with the login.
    let login = url.password().map(|it| format!("{}:{}", decode(url.username()), decode(it)));
    locked(&PASSWORDS).extend(login.map(|it| BASE64_STANDARD.encode(it)));
    Ok(url)
}

/// Splits a URL into the part that others may see and the password.
pub fn split(url: &Url) -> (String, Option<String>) {
    let mut shown = url.clone();
    // Cannot fail where there is a password.
    let _ = shown.set_password(None);
    (shown.into(), url.password().map(decode))
}

/// Checks whether an option, a parameter or a variable with this name contains a password.
pub(crate) fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('-', "_");
    // A flag such as `--no-password` has no value.
    let is_switch = ["_no_", "__no_", "_skip_", "__skip_"].iter().any(|it| name.starts_with(it));
    name == "pass" || !is_switch && NAMES.split(' ').any(|end| name.ends_with(end))
}

/// Finds the password of the URL whose `://` ends at `begin`. People do not always escape their
/// passwords, so it may contain `&`, `#`, `/` or `@`.
fn password_of_url(text: &str, begin: usize) -> Option<Range<usize>> {
    // It may contain spaces too, if the URL begins the text or is in double quotes.
    let before = text[..begin - "://".len()].trim_end_matches(char::is_alphanumeric);
    let is_word = !before.is_empty() && !before.ends_with('"');
    let ends = |c: char| if c == ' ' { is_word } else { c.is_whitespace() };
    let url = text[begin..].split(ends).next()?;
    // A double quote ends the URL only if it closes the one before it.
    let closes = |url: &str| before.ends_with(if url.ends_with('\\') { "\\\"" } else { "\"" });
    let url = url.match_indices('"').map(|it| &url[..it.0]).find(|it| closes(it)).unwrap_or(url);
    // The host begins only after the last `@`.
    let more = |host: &str| Some(host.split(['/', '?']).next()?.rfind('@').map_or(0, |at| at + 1));
    // For NATS, a name without a password is a token. For `redis-cli`, it is the password.
    if ["nats://", "redis://", "rediss://"].iter().any(|scheme| text[..begin].ends_with(scheme))
        && std::env::var_os(VARIABLE).is_none()
        && let Some((first, host)) = url.split_once('@')
        && let Some(token) = url.get(..first.len() + more(host)?).filter(|it| !it.contains(':'))
    {
        return Some(begin..begin + token.len());
    }
    let (user, rest) = url.split("://").next()?.split_once(':').filter(|it| !it.0.contains('/'))?;
    let (first, host) = rest.split_once('@')?;
    let is_port = |port: &str| port.parse::<u16>().is_ok() || port.starts_with('{');
    // After a port, `@` may be in the path or in the value of an option.
    let port = first.split_once(['/', '?']).filter(|_| first.contains(['/', '=']));
    let length = port.is_none_or(|(port, _)| !is_port(port)).then_some(first.len() + more(host)?);
    let is_database = DATABASES.iter().any(|it| text[before.len()..].starts_with(it));
    let value = rest.find('?').and_then(|query| Some(query + rest[query..].find('=')?));
    let last = rest[..value.unwrap_or(rest.len())].split([',', ':', ' ']).next()?.rfind('@');
    let begin = begin + user.len() + 1;
    Some(begin..begin + length.max(last.filter(|_| is_database))?)
}

/// Returns the characters that end the value of the parameter at `begin`, if that is in the query
/// of a URL whose end is certain: it is in quotes, or it is the whole text.
fn query_ends(text: &str, begin: usize) -> Option<&'static str> {
    let word = text[..begin].strip_suffix(['?', '&'])?.rsplit(char::is_whitespace).next()?;
    let is_whole = !text.contains(char::is_whitespace) && text.matches("://").count() == 1;
    match word.rsplit_once("://")?.0.trim_end_matches(char::is_alphanumeric).chars().last() {
        None if is_whole => Some("&"),
        Some('"') => Some("&\"\\"),
        Some('\'' | '`') => Some("&'`"),
        _ => None,
    }
}

/// Checks whether a character may be in the name of an option or a placeholder.
pub(crate) fn is_inner(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == '_'
}

/// Returns a text after its opening quotes, and the length of the value that begins it. Without
/// quotes, that lasts until a character `ends` it.
fn unquote(value: &str, ends: impl Fn(char) -> bool) -> (&str, usize) {
    // Within single quotes, a shell needs `'\''` for one.
    let nested = [r"'\'", r"'\\'"].iter().find_map(|it| value.strip_prefix(it));
    let value = nested.filter(|it| it.starts_with('\'')).unwrap_or(value);
    // Quotes within a quoted command have backslashes.
    let (value, last) = match value.strip_prefix('\\') {
        Some(value) => (value, Some('\\')),
        None => (value, value.chars().next()),
    };
    let last = last.filter(|_| value.starts_with(['"', '\'']));
    // Three equal quotes begin a text in TOML.
    if let Some(quotes) = ["\"\"\"", "'''"].into_iter().find(|it| value.starts_with(it)) {
        let value = value[3..].trim_start_matches(['\r', '\n']);
        return (value, value.find(quotes).unwrap_or(value.len()));
    }
    let value = &value[usize::from(last.is_some())..];
    let mut is_escaped = false;
    let length = value.find(|c: char| {
        let is_end = !is_escaped && last.map_or_else(|| ends(c), |last| c == last);
        is_escaped = !is_escaped && c == '\\' && last == Some('"');
        is_end
    });
    (value, length.unwrap_or(value.len()))
}

/// Like [`unquote`], for the braces of ODBC, in which a closing one is doubled. A placeholder has
/// only a word in them.
fn unbrace(value: &str, ends: impl Fn(char) -> bool) -> Option<(&str, usize)> {
    let value = value.strip_prefix('{')?;
    let length = value.lines().next()?.replace("}}", "  ").find('}')?;
    let is_whole = value[length + 1..].chars().next().is_none_or(|c| ends(c) || ")],".contains(c));
    let is_template = ["all:", "peers:", "{"].iter().any(|it| value.starts_with(it))
        && value[..length].contains("}}");
    let is_password = !is_template && !value[..length].chars().all(is_inner);
    (is_whole && is_password).then_some((value, length))
}

/// Finds the passwords in a text: `://USER:PASSWORD@`, `password=PASSWORD`,
/// `"password": "PASSWORD"`, `--password PASSWORD` and the like.
fn passwords(text: &str) -> Vec<Range<usize>> {
    let urls = text.match_indices("://");
    let mut found: Vec<_> = urls.filter_map(|(at, _)| password_of_url(text, at + 3)).collect();
    let mut at = 0;
    while let Some(begin) = text[at..].find(is_inner).map(|begin| at + begin) {
        let end = text[begin..].find(|c| !is_inner(c)).map_or(text.len(), |length| begin + length);
        at = end;
        let name = &text[begin..end];
        // The shell's folder is often followed by a colon: `docker run -v $PWD:/data`.
        let is_prose = name.eq_ignore_ascii_case("pass") && text[end..].starts_with(':');
        if !is_secret(name) || is_prose || text[..end].ends_with("$PWD") {
            continue;
        }
        let rest = text[end..].trim_start_matches("\\\"").trim_start_matches(['"', '\'']);
        let value = rest.trim_start_matches([' ', '\t', '=', ':']);
        let separator = &rest[..rest.len() - value.len()];
        // The flags of Go have one dash, as have switches and the end of `{node}-token`.
        let word = text[..end].rsplit(|c| !is_inner(c) && c != '.').next().unwrap_or(name);
        let word = word.trim_start_matches('.');
        let may_be_flag =
            !text[..end - word.len()].ends_with(['}', ')']) && !value.starts_with('-');
        let is_flag = word.starts_with("--") || may_be_flag && word.starts_with('-');
        // A command may continue on the next line.
        let continued = ["\\\n", "\\\\\n", "\\\r\n"].iter().find_map(|it| value.strip_prefix(it));
        let value = continued.map_or(value, str::trim_start);
        let is_bare = !text[end..].starts_with(['\'', '"']) && !value.starts_with("'; ");
        let is_sql = name.eq_ignore_ascii_case("password") && value.starts_with('\'') && is_bare;
        let is_redis = ["requirepass", "masterauth"].contains(&&*name.to_ascii_lowercase());
        let is_argument = is_flag && !name.starts_with("no-") || is_sql || is_redis;
        let is_assigned = separator.contains(['=', ':']);
        if !is_assigned && (!is_argument || separator.is_empty()) {
            continue;
        }
        // A comma separates options, but not the arguments and variables of a command.
        let mut parts = value.split([' ', '\n', ';', '&']).next().unwrap_or_default().split(',');
        let is_known = |it: &str| !it.is_empty() && HARMLESS.contains(&it) || it.starts_with('{');
        let has_next = parts.next().is_some_and(is_known)
            || parts.next().is_none_or(|it| it.is_empty() || it.contains(['=', ':']));
        let is_option = !is_argument && name.contains(char::is_lowercase) && has_next;
        let query = query_ends(text, begin).filter(|_| !value.starts_with(MARK));
        let stops = query.unwrap_or(if is_option { "\"'`\\;&," } else { "\"'`\\;&" });
        let ends = |c: char| c.is_whitespace() || stops.contains(c);
        let braced = unbrace(value, ends).filter(|_| separator.trim() == "=");
        let (value, length) = braced.unwrap_or_else(|| unquote(value, ends));
        let begin = text.len() - value.len();
        found.push(begin..begin + length);
        // A quote may have closed a text of the shell, and braces may hold another password.
        at = if text[..begin].trim_end().ends_with(['\'', '"', '{']) {
            begin
        } else {
            begin + length
        };
    }
    found.retain(|range| {
        let password = &text[range.clone()];
        let name = password
            .strip_circumfix('{', '}')
            .and_then(|it| it.trim_matches('{').split('}').next());
        let is_placeholder = name.is_some_and(|it| it == MARK || it.chars().all(is_inner));
        !HARMLESS.contains(&password) && !is_placeholder
    });
    found.sort_by_key(|range| range.start);
    found.dedup_by_key(|range| range.start); // The user of a URL may be called `token`.
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_hidden_wherever_they_are() {
        for (text, expected) in [
            ("postgres://me:se%40cret@db:5432/x?y=z", "postgres://me:*@db:5432/x?y=z"),
            ("redis://:a:b@h, mysql://u:p@w@{ip}:1/x", "redis://:*@h, mysql://u:*@{ip}:1/x"),
            ("http://h/?level=1&apikey-token=abc&x=1", "http://h/?level=1&apikey-token=*&x=1"),
            (
                "start = \"PGPASSWORD=x psql; db --password y -v\"",
                "start = \"PGPASSWORD=* psql; db --password * -v\"",
            ),
            ("redis://:a&b,c;'d@h/0?x=@ mysql://u:e#f/g@h", "redis://:*@h/0?x=@ mysql://u:*@h"),
            ("nats://t@h:1 nats://u:p@h mysql://u@h", "nats://*@h:1 nats://u:*@h mysql://u@h"),
            (r#"password = "a\"b\\" # "c""#, r#"password = "*" # "c""#),
            ("db --password \\\n  x", "db --password \\\n  *"),
            (
                "\"a --password=''\" \"b --password='x'\"",
                "\"a --password=''\" \"b --password='*'\"",
            ),
            ("PGPASSWORD=a,b db --password c,d -v", "PGPASSWORD=* db --password * -v"),
            ("http://h?api_key=a&key=1 --api-key b", "http://h?api_key=*&key=1 --api-key *"),
            ("redis://:a b@h \"redis://:c d@h\"", "redis://:*@h \"redis://:*@h\""),
            (r#"x://:a"b@h "x://:c\"d@h" "x://h:1" @"#, r#"x://:*@h "x://:*@h" "x://h:1" @"#),
            ("redis://p@h:1 rediss://p@h", "redis://*@h:1 rediss://*@h"),
            ("nats://me@x.org:p@h:1 redis://p@w@h:1", "nats://me@x.org:*@h:1 redis://*@h:1"),
            ("'host=h password=a,b user=c'", "'host=h password=* user=c'"),
            ("-o use_token=true,ro,password={pw},ro", "-o use_token=true,ro,password={pw},ro"),
            ("f(PWD={a; b}) PWD={c}}d};x redis://:{e!f}@h", "f(PWD={*}) PWD={*};x redis://:*@h"),
            ("password={a.b}c PWD={a{b}}c;d}", "password=* PWD={*}"),
            ("PWD={a{b;c} [Password = {d;e}]", "PWD={*} [Password = {*}]"),
            ("--token={all:{node}} --password a {ip}", "--token=* --password * {ip}"),
            (r#"{"secret": { "password": "a"}}"#, r#"{"secret": * "password": "*"}}"#),
            ("db -o password=a,user=b", "db -o password=*,user=b"),
            ("redis-server --requirepass x", "redis-server --requirepass *"),
            ("password = \"two words\"\nport = 1", "password = \"*\"\nport = 1"),
            ("{\"password\": \"x\"}", "{\"password\": \"*\"}"),
            (r#""c '{\"token\": \"x\"}'""#, r#""c '{\"token\": \"*\"}'""#),
            ("x://h:1;password=a@b;c=d x://token:e@h", "x://h:*;c=d x://token:*@h"),
            (r#""db password=\"a b\"""#, r#""db password=\"*\"""#),
            (
                "SECRET_KEY=a DB_PASS=b db --pass c bypass=1",
                "SECRET_KEY=* DB_PASS=* db --pass * bypass=1",
            ),
            ("SSHPASS=a db -password b --passphrase c", "SSHPASS=* db -password * --passphrase *"),
            ("db \\\n\t-password a --token\tb", "db \\\n\t-password * --token\t*"),
            ("-password a '-token' b", "-password * '-token' *"),
            ("user=b pass=c", "user=b pass=*"),
            ("CONFIG SET REQUIREPASS a", "CONFIG SET REQUIREPASS *"),
            ("db --token \\\\\n a --token \\\r\n b", "db --token \\\\\n * --token \\\r\n *"),
            ("db --server.password a -db.token b", "db --server.password * -db.token *"),
            ("CREATE USER u PASSWORD ';a b'", "CREATE USER u PASSWORD '*'"),
            ("password = '''it's'''", "password = '''*'''"),
            ("grep 'token:' x; db --password 'a'", "grep 'token:'*'*'"),
            ("PASSWORD \\\n  'a'", "PASSWORD \\\n  '*'"),
            (r"sh -c 'db --password '\''a'\'", r"sh -c 'db --password '\''*'\'"),
            ("mysql://u:a@b?c@h/x?y=@ mysql://u:a@b/c;d@h", "mysql://u:*@h/x?y=@ mysql://u:*@h"),
        ] {
            let shown = hide(text);
            assert_eq!(shown, expected.replace('*', MARK));
            assert_eq!(reveal(&shown), text);
        }
    }

    #[test]
    fn texts_without_passwords_stay_as_they_are() {
        for text in [
            "http://{ip}:4000",
            "postgres://me:$QUORATE_PASSWORD@db",
            "redis://:{password}@{ip}:1",
            "PWD={{pw}} PWD={$QUORATE_PASSWORD}",
            "# a password is not needed",
            "--password-file x",
            "# First pass: read every key.",
            "use_api_key = false",
            "PATH=$PWD:$PATH docker run -v \"$PWD\":/data",
            "psql --no-password -h db",
            "db -no-password x {node}-token y -use-token -port 1",
            "cat {node}-admin.token x",
            "grep 'password' 'conf'; echo 'no password '; echo 'done'",
            "db --auth.no-password --port 1",
            "http://h:80/me@x",
            "http://h:80?user=me@x",
            "password = ''\nclient = 'c'",
        ] {
            assert_eq!(hide(text), text);
        }
    }

    #[test]
    fn messages_lose_only_their_passwords() {
        let message = "'mysql://u:~1@h' 'token=~2' (using password: YES)\nset QUORATE_PASSWORD: x";
        let expected = message.replace("~1", MARK).replace("~2", MARK);
        assert_eq!(hide_words(message), expected);
        assert_eq!(hide_words(&expected), expected);
        let masked = format!("request for url (http://h/?token={MARK}): refused");
        assert_eq!(hide_words(&masked), masked);
        assert_eq!(hide_words("http://h/?token=~6):"), format!("http://h/?token={MARK}"));
    }

    #[test]
    fn a_program_gets_the_arguments_that_were_hidden() {
        let given = ["--password", "~3 x", "-v", "--token=~4 x", "--token=~5 x"].map(String::from);
        let shown = hide_arguments(&given);
        assert_eq!(shown.join(" "), "--password * -v --token=* --token=*".replace('*', MARK));
        assert_eq!(reveal_arguments(&shown), given);
        std::assert_matches!(reveal_arguments(&[])[..], []);
    }

    #[test]
    fn passwords_are_masked_with_escapes() {
        hide_option("password", "ä&\"~7");
        for form in [r#"ä&\"~7"#, r#"\u00e4&\"~7"#, r#"ä\u0026\"~7"#] {
            assert_eq!(mask(form), MARK);
        }
        hide(r#"password = "~8\"a\\b""#);
        assert_eq!(mask(r#"~8"a\b"#), MARK);
        hide("x=$(db --password=~9abc)");
        assert_eq!(mask("~9abc"), MARK);
        hide("UID=sa;PWD={~10a;b}}c}, --secret={data}/key");
        assert_eq!([mask("~10a;b}c"), mask("database")], [MARK, "database"]);
        hide_option("token", "Zq1x+b/c=");
        assert_eq!([mask("Zq1x%2Bb%2Fc%3D"), mask("Zq1x%2Bb/c%3D")], [MARK; 2]);
        reveal_url("http://u:hunter%32@h", true).unwrap();
        assert_eq!(mask("dTpodW50ZXIy"), MARK);
    }

    #[test]
    fn options_are_hidden_by_their_name() {
        assert_eq!(hide_option("db-password", "a b"), MARK);
        assert_eq!(reveal_option("db-password", MARK), "a b");
        assert_eq!(hide_option("sync", "on"), "on");
        assert_eq!(hide_option("server", "http://u:p@h"), format!("http://u:{MARK}@h"));
    }
}
