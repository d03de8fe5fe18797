//! Target files: they describe a database as a few commands in TOML.
//!
//! All errors in a file are found when it is read: unknown keys and placeholders with their line
//! and column, wrong types, unknown workloads. `docs/targets.md` explains the keys.

use crate::checking;
use crate::plan::duration;
use crate::plan::nemesis::FaultKind;
use crate::plan::remote::Site;
use crate::world::external::template::{self, Place, Scope};
use crate::world::external::{schemes, sql};
use quorate_targets::names::UnknownName;
use quorate_workloads::registry;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;
use toml::de::{DeTable as Table, DeValue};

/// Commands whose server is the child of a daemon, and so no process of the node.
const BY_DAEMONS: &str = "docker run |docker start |docker container |docker compose |\
                          docker-compose |systemctl start |systemctl restart ";
/// The default time limit of an operation.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The default time in which nodes must become ready.
const READY_TIMEOUT: Duration = Duration::from_mins(1);
/// The maximum of both limits; more than an hour is probably a mistake.
const TIMEOUT_MAX_S: f64 = 3600.0;
/// The largest cluster that Quorate starts.
pub const NODES_MAX: u16 = 25;

/// The keys at the top level of a file, in the order in which errors list them.
const KEYS: [&str; 25] = [
    "name",
    "kind",
    "summary",
    "nodes",
    "max_nodes",
    "setup",
    "start",
    "restart",
    "ready",
    "ready_timeout",
    "one_by_one",
    "bootstrap",
    "client",
    "leader",
    "cleanup",
    "timeout",
    "nemesis",
    "min",
    "recovery",
    "manual_recovery",
    "options",
    "promises",
    "workload_options",
    "install",
    "node",
];
/// The keys that may differ between nodes.
const NODE_KEYS: [&str; 5] = ["setup", "start", "ready", "client", "leader"];

/// Texts by name, such as the values of options.
type Texts = BTreeMap<String, String>;

/// An error in a target file, with its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FileError(String);

/// The commands of one node, as templates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commands {
    /// Run before the first start.
    pub setup: Option<String>,
    /// Runs the node in the foreground.
    pub start: Option<String>,
    /// Succeeds when the node is ready.
    pub ready: Option<String>,
    /// A URL, or a command that speaks JSON lines.
    pub client: Option<String>,
    /// Succeeds on the leader.
    pub leader: Option<String>,
}

/// A parsed target file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetFile {
    /// The name of the database in headlines.
    pub name: Option<String>,
    /// The kind of database, such as `sql`.
    pub kind: Option<String>,
    /// A description in one line.
    pub summary: Option<String>,
    /// The folder of the file, in which its commands run.
    pub folder: PathBuf,
    /// The names and texts of the files beside it, if it is built into the binary. Each run writes
    /// them to a temporary folder, which replaces `folder`.
    pub embedded: &'static [(&'static str, &'static str)],
    /// The default cluster size.
    pub nodes: u16,
    /// The largest cluster that its commands can form, if the file says so.
    pub max_nodes: Option<u16>,
    /// Whether each node starts when the previous one is ready.
    pub one_by_one: bool,
    /// Whether `start` is repeated when it ends by itself.
    pub restart: bool,
    /// Run once, when all nodes are ready.
    pub bootstrap: Option<String>,
    /// Run once at the end.
    pub cleanup: Option<String>,
    /// The time limit of an operation.
    pub timeout: Duration,
    /// The faults of a run that names none, if they are not the usual ones.
    pub nemesis: Option<Vec<String>>,
    /// The minimum length of a fault.
    pub min: Duration,
    /// How long the database may take to start, if the file says so.
    pub ready_timeout: Option<Duration>,
    /// How long the database may take to recover from faults, if the file says so.
    pub recovery: Option<Duration>,
    /// What a person must do if killed nodes cannot rejoin by themselves.
    pub manual_recovery: Option<String>,
    /// Options for the workloads that have them, such as `cas = 0`. They may use `options`.
    pub workload_options: Texts,
    /// The placeholders that the file defines, with their default values.
    pub options: Texts,
    /// The consistency model that each workload is checked against, by workload. It may use
    /// `options`.
    pub promises: Texts,
    /// Instructions for installing the database.
    pub install: Option<String>,
    /// Where the nodes are, unless they are on this machine. The command line sets this.
    pub site: Option<Site>,
    /// The allowed values of the options that list them.
    choices: BTreeMap<String, Vec<String>>,
    commands: Commands,
    /// The commands in `[node.n1]`, and those in `[node.rest]` under 0.
    own: BTreeMap<u16, Commands>,
}

impl TargetFile {
    /// Reads and parses a file. Also returns its text.
    pub fn read(path: &Path) -> Result<(TargetFile, String), FileError> {
        let text = std::fs::read_to_string(path).map_err(|error| {
            FileError(format!("{}: cannot read this target file: {error}", path.display()))
        })?;
        Ok((TargetFile::parse(&text, path)?, text))
    }

    /// Parses the text of a file.
    pub fn parse(text: &str, path: &Path) -> Result<TargetFile, FileError> {
        let source = Source { text, path };
        let table = Table::parse(text).map_err(|error| {
            let span = error.span().unwrap_or(0..0);
            source.error(&span, format!("invalid TOML: {}", error.message()))
        })?;
        let file = source.file(table.get_ref())?;
        file.check_placeholders(&source, table.get_ref())?;
        Ok(file)
    }

    /// Returns the commands of a node.
    pub fn commands(&self, number: u16) -> Commands {
        let own = self.own.get(&number).or_else(|| self.own.get(&0)).cloned().unwrap_or_default();
        let common = self.commands.clone();
        Commands {
            setup: own.setup.or(common.setup),
            start: own.start.or(common.start),
            ready: own.ready.or(common.ready),
            client: own.client.or(common.client),
            leader: own.leader.or(common.leader),
        }
    }

    /// Returns the time in which nodes must become ready and `bootstrap` must succeed.
    pub fn ready_max(&self) -> Duration {
        self.ready_timeout.unwrap_or(READY_TIMEOUT)
    }

    /// Checks that the file has the commands for this many nodes.
    pub fn check_nodes(&self, nodes: u16) -> Result<(), String> {
        if let Some(node) = (1..=nodes).find(|node| self.commands(*node).client.is_none()) {
            return Err(format!(
                "`client` is missing for n{node}: set it to a URL such as \"http://{{ip}}:4000\", \
                 or to a command that reads and writes JSON lines"
            ));
        }
        if (1..=nodes).any(|node| self.commands(node).start.is_some() != self.starts_nodes()) {
            return Err("set `start` for all nodes or for none".into());
        }
        Ok(())
    }

    /// Checks that faults can reach the servers that `start` creates on this many nodes.
    pub fn check_start(&self, nodes: u16, options: &Texts) -> Result<(), String> {
        let starts = (1..=nodes).filter_map(|node| self.commands(node).start);
        let starts: Vec<_> = starts.map(|start| fill(&start, options)).collect();
        let mut lines =
            starts.iter().flat_map(|it| it.lines()).filter_map(|it| it.split('#').next());
        let daemon = lines.find_map(|line| BY_DAEMONS.split('|').find(|it| line.contains(it)));
        let Some(words) = daemon else { return Ok(()) };
        Err(format!(
            "`start` uses `{words}…`, so a daemon would start the server, and kills and pauses \
             would miss it: start the server itself, or run a Compose file"
        ))
    }

    /// Returns all commands that run on a node, one per line.
    pub fn node_commands(&self, number: u16) -> String {
        let Commands { setup, start, ready, leader, .. } = self.commands(number);
        let mut all = vec![setup, start, ready, leader];
        if number == 1 {
            all.extend([self.bootstrap.clone(), self.cleanup.clone()]);
        }
        all.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }

    /// Makes the file describe the nodes at a site. If their engine starts them, the commands that
    /// would start them here no longer apply, nor do their options. Fails if the file does not fit.
    pub fn move_to(&mut self, site: Site, nodes: u16) -> Result<(), &'static str> {
        if site.has_containers() && self.starts_nodes() {
            for commands in self.own.values_mut().chain([&mut self.commands]) {
                (commands.setup, commands.start, commands.ready) = (None, None, None);
            }
            (self.bootstrap, self.cleanup, self.one_by_one) = (None, None, false);
            self.max_nodes = None;
        }
        if self.starts_nodes() && self.max_nodes.unwrap_or(self.nodes) == 1 && nodes > 1 {
            return Err("it starts a single server; name one host, or set a higher `max_nodes`");
        }
        for commands in self.own.values_mut().chain([&mut self.commands]) {
            commands.client = commands.client.as_deref().map(schemes::with_ports);
        }
        let all = |node| self.node_commands(node) + &self.commands(node).client.unwrap_or_default();
        if site.has_containers() && (1..=nodes).any(|node| all(node).contains("{data}")) {
            return Err("its commands run on this machine, where containers have no {data}");
        }
        if site.has_containers() {
            let settings = self.promises.values().chain(self.workload_options.values());
            let uses: String = (1..=nodes).map(all).chain(settings.cloned()).collect();
            self.options.retain(|name, _| uses.contains(&format!("{{{name}}}")));
        }
        (self.site, self.nodes) = (Some(site), nodes);
        Ok(())
    }

    /// Returns whether Quorate starts the nodes of the database.
    pub fn starts_nodes(&self) -> bool {
        self.commands(1).start.is_some()
    }

    /// Returns whether one of so many `nodes` has the command `leader`.
    pub fn has_leader_command(&self, nodes: u16) -> bool {
        (1..=nodes).any(|number| self.commands(number).leader.is_some())
    }

    /// Returns whether the database was already running: no command of the file starts it.
    pub fn is_running(&self) -> bool {
        let is_set_up = self.commands(1).setup.is_some() || self.bootstrap.is_some();
        !self.starts_nodes() && !is_set_up && !self.site.as_ref().is_some_and(Site::has_containers)
    }

    /// Splits the URL of a built-in client into its scheme and the rest; `None` if `client` is a
    /// command.
    pub fn client_url(&self) -> Option<(String, String)> {
        let client = self.commands(1).client?;
        let (scheme, rest) = client.split_once("://")?;
        let plain = |c: char| c.is_ascii_alphanumeric() || "+.-".contains(c);
        let is_url = !scheme.is_empty() && scheme.chars().all(plain);
        is_url.then(|| (format!("{scheme}://"), rest.to_owned()))
    }

    /// Returns the workloads that the database supports with these options, each with the
    /// consistency model that it is checked against.
    pub fn workloads(&self, options: &Texts) -> Texts {
        let queries = self.client_queries(options);
        let lowest = queries.iter().filter_map(|query| sql::level(query).ok()).min();
        self.workloads_at(lowest.unwrap_or(sql::Level::Serializable), options)
    }

    /// The same for another isolation level, which matters only to the built-in SQL clients.
    pub(crate) fn workloads_at(&self, level: sql::Level, options: &Texts) -> Texts {
        if !self.promises.is_empty() {
            let filled = |(name, model): (&String, &String)| (name.clone(), fill(model, options));
            return self.promises.iter().map(filled).collect();
        }
        let Some(scheme) = self.client_url().and_then(|it| schemes::scheme(&it.0)) else {
            return [("register".to_owned(), "linearizable".to_owned())].into();
        };
        let has_replicas = self.client_queries(options).iter().any(|it| it.contains("writes="));
        scheme.promises(level, has_replicas)
    }

    /// Returns the client of the first node with these options filled in.
    pub fn client_with(&self, options: &Texts) -> String {
        fill(&self.commands(1).client.unwrap_or_default(), options)
    }

    /// Returns the queries in the URLs of all nodes, with these options filled in.
    fn client_queries(&self, options: &Texts) -> Vec<String> {
        let urls = (1..=self.nodes).filter_map(|node| self.commands(node).client);
        let query = |url: String| Some(fill(&url, options).split_once('?')?.1.to_owned());
        urls.filter_map(query).collect()
    }

    /// Returns the file's options with the given values instead of their defaults. Rejects
    /// unknown options, values that an option does not list or with a placeholder, and unknown
    /// isolation levels.
    pub fn with_options(&self, given: &Texts) -> Result<Texts, String> {
        if let Some(unknown) = given.keys().find(|name| !self.options.contains_key(*name)) {
            let known = self.options.keys().map(String::as_str);
            return Err(UnknownName::new("option", unknown, known)
                .owned_by("this target")
                .to_string());
        }
        for (name, value) in given {
            if let Some(known) = self.choices.get(name).filter(|known| !known.contains(value)) {
                let unknown = UnknownName::new("value", value, known.iter().map(String::as_str));
                return Err(unknown.owned_by(&format!("the option `{name}`")).to_string());
            }
        }
        let mut options = self.options.clone();
        options.extend(given.clone());
        let words = template::PLACEHOLDERS.into_iter().chain(options.keys().map(String::as_str));
        let repeated = template::REPEATED.map(|it| format!("{{{it}:"));
        for word in words.map(|it| format!("{{{it}}}")).chain(repeated) {
            let has_word =
                |value: &String| value.replace("${", "").replace("%{", "").contains(&word);
            if let Some((name, _)) = options.iter().find(|it| has_word(it.1)) {
                let (word, fix) = (word.replace(':', ":…}"), "use placeholders only in commands");
                return Err(format!("the option `{name}` contains {word}; {fix}"));
            }
        }
        if self.client_url().is_some_and(|(scheme, _)| schemes::is_sql(&scheme)) {
            for query in self.client_queries(&options) {
                sql::level(&query).map_err(|it| it.to_string())?;
            }
        }
        Ok(options)
    }

    /// Renders each command for two example nodes, so that unknown placeholders are found before
    /// anything runs.
    fn check_placeholders(&self, source: &Source<'_>, table: &Table<'_>) -> Result<(), FileError> {
        let place = |number| Place { number, ip: "127.0.0.1".into(), data: "/tmp".into() };
        let places = [place(1), place(2)];
        let scope = Scope { places: &places, at: 0, options: &self.options };
        let own = table.get("node").and_then(|own| own.get_ref().as_table());
        let own = own.into_iter().flat_map(Table::values);
        let tables = [table].into_iter().chain(own.filter_map(|value| value.get_ref().as_table()));
        for (key, value) in tables.flat_map(Table::iter) {
            let name: &str = key.get_ref();
            let is_command = NODE_KEYS.contains(&name) || ["bootstrap", "cleanup"].contains(&name);
            let (Some(template), true) = (value.get_ref().as_str(), is_command) else { continue };
            if let Err(unknown) = scope.render(template) {
                let at = source.text[value.span()].find(&unknown.text).unwrap_or(0);
                let at = value.span().start + at;
                return Err(source.error(&(at..at), unknown));
            }
        }
        Ok(())
    }
}

/// Fills in the placeholders of options, and leaves all others.
pub fn fill(template: &str, options: &Texts) -> String {
    let replace = |text: String, (name, value): (&String, &String)| {
        text.replace(&format!("{{{name}}}"), value)
    };
    options.iter().fold(template.to_owned(), replace)
}

type Item<'t> = toml::Spanned<DeValue<'t>>;
type Entry<'a, 't> = (&'a str, Range<usize>, &'a Item<'t>);

/// The text of a file, for errors with positions.
struct Source<'a> {
    text: &'a str,
    path: &'a Path,
}

impl Source<'_> {
    fn error(&self, span: &Range<usize>, why: impl Display) -> FileError {
        let before = &self.text[..span.start.min(self.text.len())];
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
        FileError(format!("{}:{line}:{column}: {why}", self.path.display()))
    }

    fn wrong_type(&self, key: &str, value: &Item<'_>, expected: &str) -> FileError {
        let found = value.get_ref().type_str();
        self.error(&value.span(), format!("`{key}` must be {expected}, not a TOML {found}"))
    }

    fn file(&self, table: &Table<'_>) -> Result<TargetFile, FileError> {
        let parent = self.path.parent().filter(|parent| !parent.as_os_str().is_empty());
        let mut file = TargetFile {
            folder: parent.unwrap_or(Path::new(".")).to_owned(),
            nodes: 1,
            timeout: TIMEOUT,
            ..TargetFile::default()
        };
        // Read first, because `promises` may use them.
        table.get("options").map_or(Ok(()), |it| self.options(&mut file, it))?;
        for (key, value) in table {
            let name: &str = key.get_ref();
            match name {
                "nodes" => file.nodes = self.nodes(name, value)?,
                "max_nodes" => file.max_nodes = Some(self.nodes(name, value)?),
                "name" => file.name = Some(self.command(name, value)?),
                "kind" => file.kind = Some(self.command(name, value)?),
                "summary" => file.summary = Some(self.command(name, value)?),
                "one_by_one" => file.one_by_one = self.flag(name, value)?,
                "restart" => file.restart = self.flag(name, value)?,
                "nemesis" => file.nemesis = Some(self.faults(value)?),
                "min" => file.min = self.seconds(name, value)?,
                "bootstrap" => file.bootstrap = Some(self.command(name, value)?),
                "cleanup" => file.cleanup = Some(self.command(name, value)?),
                "install" => file.install = Some(self.command(name, value)?),
                "timeout" => file.timeout = self.seconds(name, value)?,
                "ready_timeout" => file.ready_timeout = Some(self.seconds(name, value)?),
                "recovery" => file.recovery = Some(self.seconds(name, value)?),
                "manual_recovery" => file.manual_recovery = Some(self.command(name, value)?),
                "workload_options" => file.workload_options = self.workload_options(value)?,
                "options" => {}
                "promises" => file.promises = self.promises(value, &file.options)?,
                "node" => file.own = self.own(value)?,
                _ if self.take(&mut file.commands, name, value)? => {}
                _ => return Err(self.error(&key.span(), UnknownName::new("key", name, KEYS))),
            }
        }
        if let Some(max) = table.get("max_nodes").filter(|_| file.max_nodes < Some(file.nodes)) {
            let why = "`max_nodes` is less than `nodes`; raise it if the nodes share their data";
            return Err(self.error(&max.span(), why));
        }
        file.check_nodes(file.nodes).map_err(|why| self.error(&(0..0), why))?;
        Ok(file)
    }

    /// Stores the value if `name` is a command that nodes may override. Returns whether it is.
    fn take(&self, to: &mut Commands, name: &str, value: &Item<'_>) -> Result<bool, FileError> {
        let field = match name {
            "setup" => &mut to.setup,
            "start" => &mut to.start,
            "ready" => &mut to.ready,
            "client" => &mut to.client,
            "leader" => &mut to.leader,
            _ => return Ok(false),
        };
        *field = Some(self.command(name, value)?.trim_start().to_owned());
        Ok(true)
    }

    fn command(&self, name: &str, value: &Item<'_>) -> Result<String, FileError> {
        match value.get_ref().as_str() {
            Some(text) if !text.trim().is_empty() => Ok(text.to_owned()),
            Some(_) => Err(self.error(&value.span(), format!("`{name}` is empty"))),
            None => Err(self.wrong_type(name, value, "text in quotes")),
        }
    }

    fn flag(&self, name: &str, value: &Item<'_>) -> Result<bool, FileError> {
        value.get_ref().as_bool().ok_or_else(|| self.wrong_type(name, value, "true or false"))
    }

    fn nodes(&self, name: &str, value: &Item<'_>) -> Result<u16, FileError> {
        let number = value.get_ref().as_integer().and_then(|n| n.to_string().parse::<u16>().ok());
        number.filter(|number| (1..=NODES_MAX).contains(number)).ok_or_else(|| {
            let why = format!("`{name}` must be a whole number from 1 to {NODES_MAX}");
            self.error(&value.span(), why)
        })
    }

    fn faults(&self, value: &Item<'_>) -> Result<Vec<String>, FileError> {
        let names: Vec<_> = self.command("nemesis", value)?.split(',').map(String::from).collect();
        FaultKind::of_names(&names).map_err(|why| self.error(&value.span(), why))?;
        Ok(names)
    }

    fn seconds(&self, name: &str, value: &Item<'_>) -> Result<Duration, FileError> {
        let time = self.text(name, value).ok().and_then(|text| duration::parse(&text).ok());
        time.filter(|time| !time.is_zero() && time.as_secs_f64() <= TIMEOUT_MAX_S).ok_or_else(|| {
            let why = format!(
                "`{name}` must be a number of seconds above 0 and up to {TIMEOUT_MAX_S}, such as 5, \
                 0.5 or \"2m\""
            );
            self.error(&value.span(), why)
        })
    }

    /// Returns the entries of a table, each with its name and the position of that name.
    fn entries<'a, 't>(
        &self,
        name: &str,
        value: &'a Item<'t>,
        expected: &str,
    ) -> Result<Vec<Entry<'a, 't>>, FileError> {
        let table =
            value.get_ref().as_table().ok_or_else(|| self.wrong_type(name, value, expected))?;
        Ok(table.iter().map(|(key, value)| (&**key.get_ref(), key.span(), value)).collect())
    }

    fn options(&self, to: &mut TargetFile, value: &Item<'_>) -> Result<(), FileError> {
        let expected = "a table such as { sync = \"on\" }";
        for (name, span, value) in self.entries("options", value, expected)? {
            if [&template::PLACEHOLDERS[..], &template::REPEATED, &KEYS].concat().contains(&name) {
                let why = format!(
                    "`{name}` is reserved and cannot be the name of an option. If you meant the \
                     key `{name}`, move it above `[options]`"
                );
                return Err(self.error(&span, why));
            }
            if !template::is_word(name) {
                let why = format!("`{name}` cannot be a placeholder: use letters, digits, - and _");
                return Err(self.error(&span, why));
            }
            let list = value.get_ref().as_array();
            if list.is_some() && crate::secret::is_secret(name) {
                let why = "is named like a password, and lists are not hidden: give it one value";
                return Err(self.error(&value.span(), format!("`{name}` {why}, or rename it")));
            }
            let default = list.and_then(|list| list.first()).unwrap_or(value);
            to.options.insert(name.to_owned(), self.text(name, default)?);
            for choice in list.into_iter().flatten() {
                to.choices.entry(name.to_owned()).or_default().push(self.text(name, choice)?);
            }
        }
        Ok(())
    }

    fn text(&self, name: &str, value: &Item<'_>) -> Result<String, FileError> {
        Ok(match value.get_ref() {
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::Boolean(flag) => flag.to_string(),
            _ => return Err(self.wrong_type(name, value, "text, a number, true or false")),
        })
    }

    fn workload_options(&self, value: &Item<'_>) -> Result<Texts, FileError> {
        let known = registry::WORKLOADS.iter().flat_map(|entry| entry.options);
        let known: Vec<&str> = known.map(|option| option.name).collect();
        let (mut options, expected) = (BTreeMap::new(), "a table such as { cas = 0 }");
        for (name, span, value) in self.entries("workload_options", value, expected)? {
            if !known.contains(&name) {
                return Err(self.error(&span, UnknownName::new("workload option", name, known)));
            }
            options.insert(name.to_owned(), self.text(name, value)?);
        }
        Ok(options)
    }

    fn promises(&self, value: &Item<'_>, options: &Texts) -> Result<Texts, FileError> {
        let expected = "a table such as { register = \"linearizable\" }";
        let mut promises = BTreeMap::new();
        for (name, span, value) in self.entries("promises", value, expected)? {
            let entry = registry::find(name).map_err(|unknown| self.error(&span, unknown))?;
            let model = self.command(name, value)?;
            let claims = checking::claims_for(entry, &fill(&model, options));
            claims.map_err(|why| self.error(&value.span(), why))?;
            promises.insert(name.to_owned(), model);
        }
        Ok(promises)
    }

    fn own(&self, value: &Item<'_>) -> Result<BTreeMap<u16, Commands>, FileError> {
        let mut own = BTreeMap::new();
        for (name, span, value) in self.entries("node", value, "tables: [node.n1], [node.rest]")? {
            let number = name.strip_prefix('n').and_then(|digits| digits.parse().ok());
            let number = if name == "rest" { Some(0) } else { number.filter(|n| *n > 0) };
            let (Some(number), Some(table)) = (number, value.get_ref().as_table()) else {
                let why = format!("`{name}` is not a node; use [node.n1] or [node.rest]");
                return Err(self.error(&span, why));
            };
            let mut commands = Commands::default();
            for (key, value) in table {
                if !self.take(&mut commands, key.get_ref(), value)? {
                    let unknown = UnknownName::new("key", key.get_ref(), NODE_KEYS);
                    return Err(self.error(&key.span(), unknown));
                }
            }
            own.insert(number, commands);
        }
        Ok(own)
    }
}

#[cfg(test)]
mod tests;
