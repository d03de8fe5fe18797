//! Finds targets by name, with their workloads, options and bugs: the databases of
//! [`quorate_targets::registry`], known real databases, target files and URLs. Errors about
//! unknown names list the valid ones.

use crate::checking;
use crate::plan::remote::{Description, Remote};
use crate::plan::{Plan, known};
use crate::secret;
use crate::text;
use crate::usage::{usage_error, usage_error_from};
use crate::world::external::file::{NODES_MAX, TargetFile};
use crate::world::external::schemes;
use crate::world::remote::count_nodes;
use anyhow::Result;
use quorate_targets::bugs::{self, Bug};
use quorate_targets::names::{UnknownName, find_named};
use quorate_targets::node::{Config, NodeId};
use quorate_targets::registry;
use quorate_workloads::registry as workloads;
use std::collections::BTreeMap;
use std::path::Path;

/// A system under test.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Its name on the command line.
    pub name: &'static str,
    /// A description in one line.
    pub description: &'static str,
    /// The workloads that it supports; the first is the default.
    pub workloads: &'static [&'static str],
    /// The default cluster size; 0 for a target without nodes.
    pub nodes: u16,
    /// Its entry in the registry, if it is a bundled database.
    pub bundled: Option<&'static registry::Target>,
}

/// The target without a cluster: a map inside the harness.
const NULL: Target = Target {
    name: "null",
    description: "a map in memory instead of a cluster, to measure the harness itself",
    workloads: &["register"],
    nodes: 0,
    bundled: None,
};

/// The system that a user wants to test.
#[derive(Clone, Debug)]
pub enum TargetChoice {
    /// A target that is built into this binary.
    BuiltIn(Target),
    /// A database with a target file. The URL of a server counts as a target file of one line.
    External(Box<ExternalTarget>),
}

/// A database that is not bundled.
#[derive(Clone, Debug)]
pub struct ExternalTarget {
    /// Its name on the command line.
    pub argument: String,
    /// The name that its run folders start with.
    pub name: String,
    /// Its parsed target file.
    pub file: TargetFile,
    /// The text of the target file.
    pub text: String,
    /// Where its nodes are, unless they are on this machine.
    pub remote: Option<Remote>,
}

/// Finds the target, target file or URL that `argument` names. If it is a URL, `options` from the
/// command line move into its query.
pub fn target_choice(
    argument: &str,
    options: &mut BTreeMap<String, String>,
) -> Result<TargetChoice> {
    if let Ok(target) = target(argument) {
        return Ok(TargetChoice::BuiltIn(target));
    }
    if let Ok(known) = known::find(argument) {
        let file = known.file().map_err(usage_error_from)?;
        return external(argument.to_owned(), argument, file, known.text.to_owned());
    }
    if argument.contains("://") {
        // Once it is escaped, a password in a value would not be recognized.
        if let Some((name, _)) = options.iter().find(|it| secret::hide(it.1) != *it.1) {
            let why = format!("write $QUORATE_PASSWORD in place of the password in `{name}`");
            return Err(usage_error(why));
        }
        let url = secret::hide(&with_query(argument, std::mem::take(options)));
        let text = format!("client = {}\n", serde_json::Value::from(url.as_str()));
        let file = TargetFile::parse(&text, Path::new(&url)).map_err(usage_error_from)?;
        let why = "a URL must begin with a scheme such as postgres://; see `quorate list targets`";
        anyhow::ensure!(file.client_url().is_some(), usage_error(format!("{url}: {why}")));
        let name = url.split('?').next().unwrap_or(&url).replace(secret::MARK, "");
        return external(url, &name, file, text);
    }
    let path = Path::new(argument);
    if path.is_file() {
        let (file, text) = TargetFile::read(path).map_err(usage_error_from)?;
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        return external(argument.to_owned(), &stem, file, secret::hide(&text));
    }
    Err(usage_error(unknown(&secret::hide(argument))))
}

/// Finds the database of a cluster that runs elsewhere. A client alone is believed to support the
/// workload that the user has chosen.
pub fn remote(argument: &str, remote: &Remote, workload: Option<&str>) -> Result<ExternalTarget> {
    let (choice, description) = match &remote.description {
        Description::Like(target) if !target.contains("://") => {
            let path = Path::new(target);
            if !path.is_file() && path.extension().is_none_or(|extension| extension != "toml") {
                known::find(&secret::hide(target)).map_err(|unknown| {
                    usage_error(format!("--like needs a target file or a real database: {unknown}"))
                })?;
            }
            (target_choice(target, &mut BTreeMap::new())?, remote.description.clone())
        }
        Description::Like(client) | Description::Client(client) => {
            let hidden = secret::hide(client);
            let mut text = format!("client = {}\n", serde_json::Value::from(client.as_str()));
            let parse = |text: &str| {
                TargetFile::parse(text, Path::new("--client")).map_err(usage_error_from)
            };
            if let Some(workload) =
                workload.filter(|_| parse(&text).is_ok_and(|it| it.client_url().is_none()))
            {
                let entry = workloads::find(workload).map_err(usage_error_from)?;
                let promise = checking::default_guarantee(entry);
                text += &["promises = { ", workload, " = \"", promise, "\" }\n"].concat();
            }
            let choice =
                external(argument.to_owned(), argument, parse(&text)?, secret::hide(&text));
            (choice?, Description::Client(hidden))
        }
    };
    let TargetChoice::External(mut target) = choice else {
        return Err(usage_error("--like needs a target file or a real database, such as etcd"));
    };
    let nodes = count_nodes(&remote.site).map_err(|why| usage_error(format!("{why:#}")))?;
    let nodes = cluster_size(argument, Some(nodes.try_into().unwrap_or(u16::MAX)), 1)?;
    let unfit = |why| usage_error(format!("{argument}: cannot use this target: {why}"));
    target.file.move_to(remote.site.clone(), nodes).map_err(unfit)?;
    let remote = Some(Remote { site: remote.site.clone(), description });
    Ok(ExternalTarget { argument: argument.to_owned(), remote, ..*target })
}

/// Finds the bundled database called `argument`. Only bundled databases can be simulated.
pub fn simulated(argument: &str) -> Result<Target> {
    match target_choice(argument, &mut BTreeMap::new())? {
        TargetChoice::BuiltIn(target) if target.bundled.is_some() => Ok(target),
        TargetChoice::BuiltIn(target) => {
            Err(usage_error(format!("{} has no nodes to simulate", target.name)))
        }
        TargetChoice::External(target) => Err(usage_error(format!(
            "{argument} cannot be simulated, only the bundled databases can ({}). To test it with real processes: quorate run {argument}",
            registry::TARGETS.iter().map(|target| target.info.name).collect::<Vec<_>>().join(", "),
            argument = target.argument
        ))),
    }
}

fn external(argument: String, name: &str, file: TargetFile, text: String) -> Result<TargetChoice> {
    if let Some((scheme, _)) = file.client_url() {
        let Some(known) = schemes::scheme(&scheme) else {
            return Err(usage_error(format!(
                "{argument}: there is no built-in client for `{scheme}`, only for {}. Use a \
                 command that reads and writes JSON lines instead: `quorate new mystore.toml` \
                 shows how",
                schemes::SCHEMES.map(|scheme| format!("`{}`", scheme.name)).join(", ")
            )));
        };
        if !known.is_included() {
            return Err(usage_error(format!(
                "{argument}: this binary has no client for {}, because it was built without the \
                 feature `databases`. To add it: cargo install --path harness",
                known.about
            )));
        }
        for url in (1..=NODES_MAX).filter_map(|node| file.commands(node).client) {
            known.check_query(&secret::hide(&url)).map_err(usage_error_from)?;
            let writes = url.split(['?', '&']).find(|it| it.starts_with("writes="));
            let has_login = writes.is_some_and(|it| it.contains('@') || it.contains("%40"));
            anyhow::ensure!(!has_login, usage_error("`writes` must be HOST:PORT, without a login"));
        }
    }
    let target = ExternalTarget { argument, name: folder_name(name), file, text, remote: None };
    Ok(TargetChoice::External(Box::new(target)))
}

/// Converts a name to one that is safe as part of a path: words of plain characters, joined by
/// dashes, and at most 100 bytes long.
pub fn folder_name(name: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._".contains(c);
    let words = name.split(|c: char| !plain(c)).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("-").trim_matches('.').to_owned();
    if name.is_empty() { "target".to_owned() } else { format!("{name:.100}") }
}

/// Adds options to the query of a URL, where they replace those with the same name.
fn with_query(url: &str, options: BTreeMap<String, String>) -> String {
    let (base, query) = url.split_once('?').unwrap_or((url, ""));
    let mut pairs: Vec<String> = query.split_terminator('&').map(str::to_owned).collect();
    for (key, value) in options {
        let name = format!("{}=", text::url(&key));
        pairs.retain(|pair| !pair.starts_with(&name));
        pairs.push(name + &text::url(&value).replace(&text::url(secret::MARK), secret::MARK));
    }
    if pairs.is_empty() { url.to_owned() } else { format!("{base}?{}", pairs.join("&")) }
}

/// Returns the error message for an unknown target.
fn unknown(argument: &str) -> String {
    let names: Vec<&str> = targets().map(|target| target.name).collect();
    let real: Vec<&str> = known::ALL.iter().map(|known| known.name).collect();
    if Path::new(argument).extension().is_some_and(|extension| extension == "toml") {
        return format!(
            "no such file: {argument}. To create a target file: quorate new {argument}"
        );
    }
    let unknown = UnknownName::new("target", argument, names.iter().chain(&real).copied());
    let near = unknown.nearest().map_or_default(|near| format!(" Did you mean `{near}`?"));
    format!(
        "unknown target `{argument}`.{near} A target is\n  a bundled database:   {}\n  a real database:      {}\n  your own database:    a target file, such as ./mystore.toml (`quorate new mystore.toml` creates one)\n  a running server:     its URL, such as redis://localhost:6379\n  a cluster elsewhere:  ssh:h1,h2,h3, compose.yaml or k8s:NAMESPACE/STATEFULSET",
        names.join(", "),
        real.join(", ")
    )
}

/// Returns all targets that are built in, including the one without a cluster.
pub fn targets() -> impl Iterator<Item = Target> {
    registry::TARGETS.iter().map(Target::of).chain([NULL])
}

/// Finds the target called `name`.
pub fn target(name: &str) -> Result<Target, UnknownName> {
    find_named("target", name, targets(), |target| target.name)
}

/// Returns the number of nodes of a target. A default of 0 means that it has none.
pub fn cluster_size(target: &str, wanted: Option<u16>, default: u16) -> Result<u16> {
    let nodes = wanted.unwrap_or(default);
    match (default, nodes) {
        (0, 0) | (1.., 1..=NODES_MAX) => Ok(nodes),
        (0, _) => Err(usage_error(format!("{target} has no nodes; remove --nodes"))),
        _ => Err(usage_error(format!("--nodes {nodes} is out of range: 1 to {NODES_MAX}"))),
    }
}

/// Describes the bugs and options of a plan that have no effect, because they only matter to
/// workloads of another API.
pub fn ineffective_settings(plan: &Plan) -> Vec<String> {
    let Ok(workload) = workloads::find(&plan.workload) else { return Vec::new() };
    // Returns the workload that a bug needs if it has another API, and the target options that go
    // with it.
    let needs = |entry: &bugs::Entry| {
        let values = |flag: &'static str| {
            let pairs = entry.run_args.windows(2).filter(move |pair| pair[0] == flag);
            pairs.map(|pair| pair[1])
        };
        let name = values("--workload").next()?;
        let other = workloads::find(name).ok().filter(|entry| entry.api != workload.api)?;
        let options = values("--target-opt").filter_map(|option| option.split('=').next());
        Some((other.name, options.collect::<Vec<_>>()))
    };
    let note = |what: &str, name: &str, other: &str| {
        let own = &plan.workload;
        format!("the {what} {name} has no effect with the workload {own}; use --workload {other}")
    };
    let enabled = bugs::of(&plan.target).filter(|entry| plan.bugs.contains(&entry.bug));
    let of_bugs = enabled.filter_map(|entry| Some(note("bug", entry.name, needs(entry)?.0)));
    let of_options = plan.target_options.keys().filter_map(|option| {
        let mut needed = bugs::of(&plan.target).filter_map(needs);
        let (other, _) = needed.find(|(_, options)| options.contains(&option.as_str()))?;
        Some(note("option", option, other))
    });
    of_bugs.chain(of_options).collect()
}

impl Target {
    fn of(bundled: &'static registry::Target) -> Target {
        let registry::TargetInfo { name, description, workloads, nodes, .. } = bundled.info;
        Target { name, description, workloads, nodes, bundled: Some(bundled) }
    }

    /// Finds the workload called `name`, if this target supports it.
    pub fn workload(&self, name: &str) -> Result<&'static str, UnknownName> {
        let found = find_named("workload", name, self.workloads.iter().copied(), |known| *known);
        found.map_err(|unknown| unknown.owned_by(self.name))
    }

    /// Returns the bugs of this target.
    pub fn bugs(&self) -> impl Iterator<Item = &'static bugs::Entry> + use<> {
        bugs::of(self.name)
    }

    /// Finds the bug called `name`, if this target has it.
    pub fn bug(&self, name: &str) -> Result<Bug, UnknownName> {
        let found = find_named("bug", name, self.bugs(), |entry| entry.name);
        found.map(|entry| entry.bug).map_err(|unknown| unknown.owned_by(self.name))
    }

    /// Finds the bugs that a user named.
    pub fn bugs_named(&self, names: &[String]) -> Result<Vec<Bug>> {
        names.iter().map(|name| self.bug(name).map_err(usage_error_from)).collect()
    }

    /// Checks whether a node would start with these options. The error says which one is wrong.
    pub fn validate(
        &self,
        members: &[NodeId],
        bugs: &[Bug],
        options: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        match (self.bundled, members.first()) {
            (Some(bundled), Some(id)) => bundled.validate(Config {
                id: *id,
                members: members.to_vec(),
                bugs: bugs.to_vec(),
                options: options.clone(),
            }),
            _ if options.is_empty() => Ok(()),
            _ => Err(format!("{} has no options", self.name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_can_be_urls_and_unknown_targets_are_explained() {
        let mut options = [("level".to_owned(), "a b".to_owned())].into();
        let choice = target_choice("http://[::1]:80/x?y=1", &mut options);
        let Ok(TargetChoice::External(external)) = choice else {
            panic!("a URL is an external target");
        };
        assert!(options.is_empty());
        assert_eq!(external.argument, "http://[::1]:80/x?y=1&level=a%20b");
        assert_eq!(external.name, "http-1-80-x");
        for value in ["mysql://me:Sekr1t@h", "me:Sekr1t@h"] {
            let mut options = [("writes".to_owned(), value.to_owned())].into();
            let error = target_choice("mysql://h", &mut options).unwrap_err().to_string();
            assert!(error.contains("`writes`") && !error.contains("Sekr1t"), "{error}");
        }
        assert!(target_choice("mysql://h:1?writes=me:Sekr1t@h", &mut BTreeMap::new()).is_err());
        let options = [("token".to_owned(), secret::MARK.to_owned())].into();
        assert_eq!(with_query("http://h", options), "http://h?token=$QUORATE_PASSWORD");
        let error = target_choice("postgers", &mut BTreeMap::new()).unwrap_err().to_string();
        for part in ["raft-kv", "redis-sentinel", "./mystore.toml", "quorate new", "redis://"] {
            assert!(error.contains(part), "{error}");
        }
        let error = target_choice("mongodb://x", &mut BTreeMap::new()).unwrap_err().to_string();
        assert!(error.contains("`mongodb://`") && error.contains("JSON lines"), "{error}");
    }

    #[test]
    fn each_target_supports_its_workloads_and_lists_its_bugs() {
        for target in targets() {
            for name in target.workloads {
                let workload = workloads::find(name).unwrap();
                if let Some(bundled) = target.bundled {
                    let has_api =
                        bundled.api == workload.api || bundled.more_apis.contains(&workload.api);
                    assert!(has_api, "{} cannot run {name}", target.name);
                }
            }
            for bug in target.bugs() {
                assert_eq!(target.bug(bug.name), Ok(bug.bug));
            }
        }
        for bug in bugs::ALL.iter() {
            assert!(target(bug.target).is_ok(), "the bug {} belongs to no target", bug.name);
        }
    }
}
