//! `quorate agent`: runs beside a node on another machine or in another container. It starts the
//! node's commands, applies faults, and carries the connections of clients.
//!
//! It undoes everything when its stdin closes, when it receives a signal, and when the harness
//! falls silent. Even SIGKILL leaves next to nothing: the kernel then ends its commands, and
//! removes the devices of [`links`] and the disk. Only a wrong [`clock`] stays, until the next
//! agent starts.

mod clock;
mod links;

use super::protocol::{self, Bytes, CLEANUP_FAILED, Facts, HEARTBEAT, Reply, Request, pump};
use crate::terminal::interrupt;
use crate::world::cluster::{check_space, tree};
use crate::world::external::power::{self, Disk};
use crate::world::external::shell::{Shell, nobody};
use crate::world::external::supervise::Supervised;
use anyhow::{Context, Result, bail, ensure};
use clock::MachineClock;
use futures_util::future::join_all;
use links::Links;
use nix::unistd::{Pid, geteuid};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, chown};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::rc::Rc;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::{JoinHandle, LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

/// An agent that hears nothing for this long undoes everything and exits. It would not see the end
/// of its input if the machine of the harness were gone.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// How long the output of a command may take to end. A daemon that it has started keeps it open.
const OUTPUT_MAX: Duration = Duration::from_millis(500);
/// The time limit of each step of the cleanup.
const CLEANUP_MAX: Duration = Duration::from_secs(20);

/// Apply faults beside a node on another machine (used by `quorate run`).
#[derive(clap::Args, Debug)]
pub struct Args {
    /// The value of the variable of the same name, which has the address of the node
    #[arg(long, value_name = "TEXT")]
    ssh_connection: Option<String>,
    /// The address of the node [default: the one that SSH used, or else all]
    #[arg(long, value_name = "IP")]
    address: Option<Ipv4Addr>,
    /// Give the node a disk that can lose power
    #[arg(long)]
    disk: bool,
}

/// What the harness sends over the connection of a call.
type Input = UnboundedReceiver<Bytes>;

/// The state of the agent, which all calls share.
struct Agent {
    facts: Facts,
    links: Links,
    clock: MachineClock,
    disk: Option<Disk>,
    /// The supervisors of running commands, by call.
    commands: RefCell<BTreeMap<u64, Pid>>,
    at_exit: RefCell<Option<(String, Shell)>>,
    output: std::sync::mpsc::Sender<Vec<u8>>,
}

/// Serves the harness until it is gone. Keeps its files in the current folder.
pub fn main(args: &Args) -> Result<ExitCode> {
    // This must precede all threads.
    if args.disk {
        power::enter().map_err(anyhow::Error::msg).context("the disk cannot lose power")?;
    }
    interrupt::listen()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    LocalSet::new().block_on(&runtime, async {
        let agent = Rc::new(Agent::new(args)?);
        agent.print(&agent.facts);
        let served = agent.serve().await;
        agent.clean_up().await;
        served.map(|()| ExitCode::SUCCESS)
    })
}

impl Agent {
    fn new(args: &Args) -> Result<Agent> {
        let links = Links::new()?;
        let ssh = |field: usize| args.ssh_connection.as_ref()?.split(' ').nth(field)?.parse().ok();
        let address = args.address.or(ssh(2).filter(|ip: &Ipv4Addr| !ip.is_loopback()));
        let data = std::env::current_dir()?.join("data");
        let disk = args.disk.then(|| Disk::new(&data)).transpose()?;
        // Nothing runs here unless the agent came through SSH.
        if args.ssh_connection.is_some() {
            Shell { unprivileged: true }.create_folder(&data)?;
            if geteuid().is_root() {
                // Many databases call `access(2)`, which may ignore the capability of `nobody`.
                chown(".", None, Some(nobody().1.as_raw()))?;
                std::fs::set_permissions(".", Permissions::from_mode(0o750))?;
            }
        }
        let facts = Facts {
            addresses: links::addresses(address)?,
            ssh_client: ssh(0),
            probe_port: links.probe_port(),
            kernel: protocol::kernel(),
            data: data.display().to_string(),
        };
        // A thread of its own, so that a harness that does not read cannot delay the cleanup.
        let (output, lines) = std::sync::mpsc::channel();
        let next = move || match lines.recv_timeout(HEARTBEAT) {
            Err(RecvTimeoutError::Timeout) => Some(b"\n".to_vec()),
            line => line.ok(),
        };
        std::thread::spawn(move || {
            std::iter::from_fn(next).try_for_each(|line| io::stdout().write_all(&line))
        });
        let (commands, at_exit) = Default::default();
        Ok(Agent { facts, links, clock: MachineClock::new()?, disk, commands, at_exit, output })
    }

    fn print(&self, message: &impl serde::Serialize) {
        // If the harness is gone, stdin ends too.
        let _ = self.output.send(protocol::line(message));
    }

    /// Starts a task for each call, and ends all of them when it returns.
    async fn serve(self: &Rc<Self>) -> Result<()> {
        let (sender, mut lines) = unbounded_channel();
        std::thread::spawn(move || {
            io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let mut calls = BTreeMap::<u64, (JoinHandle<()>, UnboundedSender<Bytes>)>::new();
        let served = loop {
            let line = tokio::select! {
                line = timeout(SILENCE_MAX, lines.recv()) => line.ok().flatten(),
                () = interrupt::requested() => None,
            };
            let Some(line) = line else { break Ok(()) };
            calls.retain(|_, (task, _)| !task.is_finished());
            match serde_json::from_str(&line) {
                _ if line.is_empty() => {}
                Ok((call, Request::Input(bytes))) => {
                    // The connection may have ended.
                    let _ = calls.get(&call).map(|(_, input)| input.send(bytes));
                }
                Ok((call, Request::Cancel)) => {
                    calls.remove(&call).inspect(|(task, _)| task.abort());
                }
                Ok((call, request)) => {
                    let (agent, (sender, input)) = (Rc::clone(self), unbounded_channel());
                    let task = spawn_local(async move {
                        let result = agent.carry_out(call, request, input).await;
                        let failed = |error| Reply::Failed(format!("{error:#}"));
                        agent.print(&(call, result.map_or_else(failed, Reply::Done)));
                    });
                    calls.insert(call, (task, sender));
                }
                Err(error) => break Err(error).context("the harness has another version"),
            }
        };
        for (task, _) in calls.into_values() {
            task.abort();
            // It was cancelled, which is no error here.
            let _ = task.await;
        }
        served
    }

    async fn carry_out(&self, call: u64, request: Request, input: Input) -> Result<u64> {
        match request {
            Request::Append { path, mode, bytes } => {
                Path::new(&path).parent().map_or(Ok(()), std::fs::create_dir_all)?;
                let file = std::fs::File::options().create(true).append(true).mode(mode).open(path);
                file?.write_all(&bytes.0)?;
            }
            Request::Run { script, flags, unprivileged } => {
                return self.run(call, &script, &flags, Shell { unprivileged }).await;
            }
            Request::Signal { call, signal } => {
                let supervisor = || self.commands.borrow().get(&call).copied();
                if let Some(pid) = supervisor() {
                    tree::signal_command(pid, signal.try_into()?, || supervisor().is_some())
                        .await?;
                }
            }
            Request::AtExit { script, unprivileged } => {
                self.at_exit.replace(Some((script, Shell { unprivileged })));
            }
            Request::Connect { port } => self.connect(call, port, input).await?,
            Request::Links(faults) => {
                check_space(Path::new(".")).ok().context("its disk is full")?;
                return self.links.set(&faults).await;
            }
            Request::Probe { round, node, peers } => {
                let report = |node| self.print(&(call, Reply::Heard(node)));
                self.links.probe(round, node, &peers, report).await?;
            }
            Request::Clock(fault) => self.clock.apply(fault)?,
            Request::Sync => self.disk.as_ref().map_or(Ok(()), Disk::sync)?,
            Request::LoseUnsynced => {
                self.disk.as_ref().context("the disk cannot lose power")?.lose_unsynced()?;
            }
            Request::Input(_) | Request::Cancel => bail!("this request does not begin a call"),
        }
        Ok(0)
    }

    /// Runs a command and sends its output. Returns its exit code, as a shell does.
    async fn run(&self, call: u64, script: &str, flags: &[String], shell: Shell) -> Result<u64> {
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        let mut command = tokio::process::Command::from(shell.supervised(script, &flags)?);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = Supervised(command.process_group(0).spawn()?);
        let pipes = process.0.stdout.take().zip(process.0.stderr.take());
        let (pid, (out, errors)) = process.0.id().zip(pipes).context("the command has no pipes")?;
        self.commands.borrow_mut().insert(call, Pid::from_raw(pid.cast_signed()));
        let _running = scopeguard::guard((), |()| _ = self.commands.borrow_mut().remove(&call));
        let send = |reply: fn(Bytes) -> Reply| {
            let output = self.output.clone();
            move |bytes: Bytes| drop(output.send(protocol::line(&(call, reply(bytes)))))
        };
        let out = spawn_local(pump(out, send(Reply::Output)));
        let errors = spawn_local(pump(errors, send(Reply::ErrorOutput)));
        let status = process.0.wait().await?;
        let _ = timeout(OUTPUT_MAX, join_all([out, errors])).await;
        Ok(status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(1) as u64)
    }

    /// Carries a connection of a client until the harness ends it.
    async fn connect(&self, call: u64, port: u16, mut input: Input) -> Result<()> {
        // The node may listen in only one network, and a restart can change their order.
        let all: Vec<SocketAddr> =
            self.facts.addresses.iter().map(|ip| (*ip, port).into()).collect();
        let mut socket = TcpStream::connect(all.as_slice()).await?;
        socket.set_nodelay(true)?;
        let send = |bytes| self.print(&(call, Reply::Output(bytes)));
        send(Bytes::default());
        let (from_node, mut to_node) = socket.split();
        let answers = async {
            pump(from_node, send).await;
            send(Bytes::default());
        };
        let requests = async {
            while let Some(bytes) = input.recv().await.filter(|bytes| !bytes.0.is_empty()) {
                to_node.write_all(&bytes.0).await?;
            }
            to_node.shutdown().await
        };
        Ok(tokio::join!(answers, requests).1?)
    }

    /// Ends all faults, waits until the commands are gone, and runs the last command.
    async fn clean_up(&self) {
        // Each step must be tried, and the kernel or the next agent repairs these two.
        let _ = self.links.set(&[]).await;
        let _ = self.clock.apply(quorate_targets::clock_fault::ClockFault::Reset);
        let gone = async {
            while !tree::generations(Pid::this()).is_empty() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        let _ = timeout(CLEANUP_MAX, gone).await;
        if let Some((script, shell)) = self.at_exit.take()
            && let Err(error) = run_last(&script, shell).await
        {
            crate::errln!("{CLEANUP_FAILED}: {error:#}");
        }
    }
}

/// Runs the last command; the error contains its output. It does not write to the stderr of the
/// agent, because it would get SIGPIPE if the harness is gone.
async fn run_last(script: &str, shell: Shell) -> Result<()> {
    let command = shell.supervised(&format!("exec >&2; {script}"), &[])?;
    let mut command = tokio::process::Command::from(command);
    let ended = timeout(CLEANUP_MAX, command.stdin(Stdio::null()).process_group(0).output()).await;
    let ended = ended.ok().with_context(|| format!("it did not end within {CLEANUP_MAX:?}"))??;
    let output = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{}\n{}", ended.status, output.trim_end());
    Ok(())
}
