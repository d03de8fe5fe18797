//! `quorate node`: runs one node of a bundled database.

use super::{usage_error, usage_error_from};
use crate::plan::catalog;
use crate::plan::nemesis::names;
use anyhow::{Result, ensure};
use quorate_targets::host::{self, HostOptions};
use quorate_targets::node::NodeId;
use quorate_targets::registry;
use quorate_targets::seed::Seed;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

/// Run one node of a bundled database (used by `quorate run`).
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Example, a cluster of one:\n  quorate node raft-kv --id n1 --listen 127.0.0.1:7001 --data /tmp/n1 &\n  curl -s -H 'content-type: application/json' 127.0.0.1:7001/kv -d '{\"op\":\"write\",\"key\":\"a\",\"value\":1}'\n  curl -s 127.0.0.1:7001/status\n\nAll users of the machine can send requests. To restrict that, set QUORATE_AUTHORIZATION, for\nexample to \"Bearer SECRET\": requests then need this `authorization` header."
)]
pub struct Args {
    /// Which database (`quorate list targets`)
    target: String,
    /// ID of this node
    #[arg(long, value_name = "nX", value_parser = node_id)]
    id: NodeId,
    /// All members [default: this node and the peers]
    #[arg(long, value_name = "nX,nY", value_delimiter = ',', value_parser = node_id)]
    members: Vec<NodeId>,
    /// Address of a peer (repeatable)
    #[arg(long = "peer", value_name = "nX=ADDR", value_parser = peer)]
    peers: Vec<(NodeId, SocketAddr)>,
    /// Address for requests from clients
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:0")]
    listen: SocketAddr,
    /// Address for messages from peers
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:0")]
    peer_listen: SocketAddr,
    /// Allow addresses other than loopback
    #[arg(long)]
    remote: bool,
    /// Folder for the journal
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Record syncs instead of waiting for the disk, so that the harness can discard unsynced data
    /// after a crash
    #[arg(long)]
    note_syncs: bool,
    /// Seed for the node's randomness
    #[arg(long, value_name = "S", default_value_t = 0)]
    seed: u64,
    /// Enable a built-in bug (repeatable)
    #[arg(long = "bug", value_name = "NAME")]
    bugs: Vec<String>,
    /// Set an option of the target (repeatable)
    #[arg(long = "target-opt", value_name = "K=V")]
    options: Vec<String>,
    /// Exit when the parent process, which has this PID, exits
    #[arg(long, value_name = "PID")]
    parent: Option<u32>,
}

fn node_id(text: &str) -> Result<NodeId, String> {
    let node = names::node(text).filter(|node| node.0 > 0);
    node.ok_or_else(|| format!("{text:?} is not a valid node name: use n1, n2, n3 and so on"))
}

fn peer(text: &str) -> Result<(NodeId, SocketAddr), String> {
    let malformed = || format!("{text:?} is not of the form n2=127.0.0.1:7002");
    let (id, address) = text.split_once('=').ok_or_else(malformed)?;
    let address =
        address.parse().map_err(|_| format!("{address:?} is not an address with a port"))?;
    Ok((node_id(id)?, address))
}

/// Runs the command.
pub fn main(args: Args) -> Result<ExitCode> {
    let target = catalog::target(&args.target).map_err(usage_error_from)?;
    ensure!(target.nodes > 0, usage_error(format!("{} has no nodes", target.name)));
    let mut options = HostOptions::new(target.name, args.id, args.data);
    options.peers = args.peers.into_iter().collect();
    options.members = match args.members {
        members if members.is_empty() => options.peers.keys().copied().chain([args.id]).collect(),
        members => members,
    };
    options.members.sort_unstable();
    options.client_listen = args.listen;
    options.peer_listen = args.peer_listen;
    options.remote = args.remote;
    options.authorization = std::env::var(host::AUTHORIZATION).ok();
    options.disk = if args.note_syncs { host::Disk::Simulated } else { host::Disk::Sync };
    options.seed = Seed(args.seed);
    options.bugs = target.bugs_named(&args.bugs)?;
    options.options = super::run::pairs("--target-opt", &args.options)?;
    options.parent = args.parent;
    target.validate(&options.members, &options.bugs, &options.options).map_err(usage_error)?;
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
    registry::host(&options)
        .map_err(|it| if it.is_usage() { usage_error_from(it) } else { it.into() })?;
    Ok(ExitCode::SUCCESS)
}
