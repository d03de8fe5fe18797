//! The way to other machines: the user's own `ssh`, with its keys, ports and jump hosts.

use super::commands::{Access, bootstrap};
use crate::plan::command::quote;
use anyhow::Result;

/// Nobody can type a password for several connections at once, and a dead connection must end.
const OPTIONS: &str = "-T -o BatchMode=yes -o ConnectTimeout=20 -o ServerAliveInterval=10";
/// The options do not reach the connection to a jump host. Its questions must fail too, because
/// reading the terminal would stop a process in the background.
const NO_QUESTIONS: &str = "export SSH_ASKPASS=false SSH_ASKPASS_REQUIRE=force";

/// Returns the commands for a host, `NAME` or `NAME=ADDRESS`. With `has_disk`, its disk can lose
/// power.
pub(super) fn access(host: &str, has_disk: bool) -> Result<Access> {
    let (name, address) = host.split_once('=').map_or((host, None), |(name, ip)| (name, Some(ip)));
    let address = address.map_or_default(|ip| format!(" --address {}", quote(ip)));
    let disk = if has_disk { " --disk" } else { "" };
    let agent = bootstrap(&format!("--ssh-connection \"$SSH_CONNECTION\"{address}{disk}"))?;
    // The login shell of the user may have another syntax.
    let command = quote(&format!("sh -c {}", quote(&agent)));
    let agent = format!("{NO_QUESTIONS}; exec ssh {OPTIONS} {} {command}", quote(name));
    Ok(Access { name: name.to_owned(), agent, container: None })
}
