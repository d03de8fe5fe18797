//! A cluster that runs elsewhere, as the command line names it: `ssh:h1,h2,h3`, `compose.yaml` or
//! `k8s:NAMESPACE/STATEFULSET`.

use serde::{Deserialize, Serialize};
use std::path::Path;

/// A cluster that runs elsewhere, and how to call it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remote {
    /// Where its nodes are.
    pub site: Site,
    /// What describes its database.
    pub description: Description,
}

/// Where the nodes of a cluster are. Each list begins with n1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Site {
    /// Machines that `ssh` can reach.
    Ssh {
        /// Their names for `ssh`. `=ADDRESS` after a name sets the address of the node.
        hosts: Vec<String>,
    },
    /// The containers of a Compose file.
    Compose {
        /// The path of the file.
        file: String,
        /// The services that are nodes.
        services: Vec<String>,
    },
    /// The pods of a `StatefulSet`.
    Kubernetes {
        /// Its namespace.
        namespace: String,
        /// Its name.
        set: String,
    },
}

/// The description of a database that runs elsewhere.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Description {
    /// A target file, or the name of a known database.
    Like(String),
    /// Only a client: a URL or a command.
    Client(String),
}

impl Site {
    /// Parses a target, with the names that `--nodes` gives. Returns `None` for other targets.
    pub fn parse(target: &str, services: &[String]) -> Result<Option<Site>, String> {
        let extension = Path::new(target).extension();
        let site = if let Some(hosts) = target.strip_prefix("ssh:") {
            let hosts: Vec<String> = hosts.split(',').map(str::to_owned).collect();
            if hosts.iter().filter_map(|it| it.rsplit_once('@')).any(|it| it.0.contains(':')) {
                return Err("a host cannot have a password; use a key, and ssh:USER@HOST".into());
            }
            check_names(&hosts, "ssh:h1,h2,h3")?;
            Site::Ssh { hosts }
        } else if let Some(path) = target.strip_prefix("k8s:") {
            let (namespace, set) = path.split_once('/').unwrap_or((path, ""));
            check_names(&[namespace.to_owned()], "k8s:NAMESPACE/STATEFULSET")?;
            check_names(&[set.to_owned()], "k8s:NAMESPACE/STATEFULSET")?;
            Site::Kubernetes { namespace: namespace.to_owned(), set: set.to_owned() }
        } else if extension.is_some_and(|it| it == "yaml" || it == "yml") && !target.contains("://")
        {
            check_names(services, "--nodes db1,db2,db3")?;
            Site::Compose { file: target.to_owned(), services: services.to_vec() }
        } else {
            return Ok(None);
        };
        Ok(Some(site))
    }

    /// Returns whether the nodes are containers, which their engine starts and stops.
    pub fn has_containers(&self) -> bool {
        !matches!(self, Site::Ssh { .. })
    }

    /// Returns the names for `--nodes`, if the target alone does not say which nodes there are.
    pub fn services(&self) -> Option<&[String]> {
        if let Site::Compose { services, .. } = self { Some(services) } else { None }
    }
}

/// Refuses names that are repeated, and those that a program would take for an option.
fn check_names(names: &[String], example: &str) -> Result<(), String> {
    for (at, name) in names.iter().enumerate() {
        if name.is_empty() {
            return Err(format!("a name is missing; expected {example}"));
        }
        if name.starts_with(['-', '/']) || name.contains(char::is_whitespace) {
            return Err(format!("{name:?} is not a valid name; expected {example}"));
        }
        if names[..at].contains(name) {
            return Err(format!("{name} is named twice; expected {example}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cannot_be_options_or_repeated() {
        let hosts = vec!["me@h1".to_owned(), "h2=10.0.0.2".to_owned()];
        assert_eq!(Site::parse("ssh:me@h1,h2=10.0.0.2", &[]), Ok(Some(Site::Ssh { hosts })));
        for other in ["raft-kv", "store.toml", "http://host/api.yaml"] {
            assert_eq!(Site::parse(other, &[]), Ok(None));
        }
        for wrong in ["ssh:", "ssh:a,,b", "ssh:a,a", "ssh:-oProxyCommand=x", "ssh://a", "k8s:db"] {
            assert!(Site::parse(wrong, &[]).is_err(), "{wrong}");
        }
    }
}
