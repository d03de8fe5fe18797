//! The way to the containers of a Compose file, with Docker or Podman.
//!
//! The agent runs in a container of its own that shares the network of the node. Its image is made
//! on the spot from the binary and its libraries, so nothing is downloaded.
//!
//! A project that had no containers is taken down afterwards, but its named volumes are kept. In
//! any other project, all nodes are left running.

use super::commands::{Access, AtEnd, Container, ENGINE_FAILED, agent_binary, output};
use crate::plan::command::quote;
use anyhow::{Context, Result, ensure};
use quorate_targets::names::UnknownName;
use std::path::Path;
use std::sync::OnceLock;

/// Returns the first engine that answers, and the command for Compose.
fn programs() -> Result<(&'static str, &'static str)> {
    static FOUND: OnceLock<(Option<&str>, Option<&str>)> = OnceLock::new();
    let first = |programs: &[&'static str], test: &str| {
        programs.iter().copied().find(|program| output(&format!("{program} {test}")).is_ok())
    };
    let (engine, compose) = FOUND.get_or_init(|| {
        let compose = ["docker compose", "docker-compose", "podman compose"];
        (first(&["docker", "podman"], "ps"), first(&compose, "version"))
    });
    let engine = engine.context("neither `docker ps` nor `podman ps` works; start one of them")?;
    Ok((engine, compose.context("neither `docker compose` nor `docker-compose` is installed")?))
}

/// Checks that the file has these services, and that there is at least one.
pub(super) fn check(file: &str, services: &[String]) -> Result<()> {
    ensure!(Path::new(file).is_file(), "no such file: {file}");
    let known = output(&format!("{} --file {} config --services", programs()?.1, quote(file)))?;
    let all = known.lines().collect::<Vec<_>>().join(",");
    ensure!(!services.is_empty(), "say which services of {file} are the nodes: --nodes {all}");
    let unknown = services.iter().find(|service| known.lines().all(|name| name != *service));
    unknown.map_or(Ok(()), |name| Err(UnknownName::new("service", name, known.lines()).into()))
}

/// Starts the project unless it is running. Returns the commands for the nodes, and those that
/// restore the project.
pub(super) fn open(file: &str, services: &[String]) -> Result<(Vec<Access>, AtEnd)> {
    let (engine, compose) = programs()?;
    let compose = format!("{compose} --file {}", quote(file));
    let image = format!("quorate-agent-{:08x}", rand::random::<u32>());
    let names: Vec<String> = services.iter().map(|service| quote(service)).collect();
    let all = format!("$({compose} ps -a -q {})", names.join(" "));
    let existing = output(&format!("{compose} ps -a -q"))?;
    let restore = if existing.is_empty() {
        format!("{compose} down --timeout 1")
    } else {
        format!("for node in {all}; do {engine} start $node; done")
    };
    // A node may also be paused because an earlier run could not clean up.
    let resume = format!("for node in {all}; do {engine} unpause $node 2>&1 || true; done");
    // The image is in use until the engine has removed the agents that ended by themselves.
    let at_end = AtEnd::new(&format!(
        "for _ in 1 2 3 4 5; do {engine} rm --force $({engine} ps -a -q --filter label={image}); \
         {engine} rmi {image} || ! {engine} image inspect {image} && break; sleep 1; done; \
         {resume}; {restore}"
    ))?;
    let binary = quote(&agent_binary()?.to_string_lossy());
    let files = format!("{binary} $(ldd {binary} 2>/dev/null | grep -o '/[^ ]*' || true)");
    let resume = if existing.is_empty() { "true" } else { &resume };
    output(&format!("{resume}; {compose} up --detach --no-recreate"))?;
    output(&format!("tar -chf - {files} | {engine} import - {image}"))?;
    let access = |(service, name): (&String, &String)| {
        let id = output(&format!("{compose} ps -a -q {name}"))?;
        let count = id.lines().count();
        ensure!(count == 1, "the service {service} has {count} containers, but a node needs one");
        let id = quote(&id);
        let agent = format!(
            "exec {engine} run --rm --interactive --log-driver none --label {image} --network \
             container:{id} --cap-add NET_ADMIN --cap-add NET_RAW --device /dev/net/tun {image} \
             {binary} agent"
        );
        Ok(Access { name: service.clone(), agent, container: Some(container(engine, &id)) })
    };
    Ok((services.iter().zip(&names).map(access).collect::<Result<_>>()?, at_end))
}

fn container(engine: &str, id: &str) -> Container {
    let is =
        |state| format!("[ $({engine} inspect --format '{{{{.State.Status}}}}' {id}) = {state} ]");
    Container {
        watch: format!(
            "{engine} logs --follow --tail 20 {id} & code=$({engine} wait {id}) || exit {ENGINE_FAILED}; \
             sleep 0.1; exit $code"
        ),
        kill: format!("{engine} unpause {id} 2>/dev/null || true; {engine} kill {id}"),
        start: format!("{engine} start {id}"),
        pause: format!("{engine} pause {id}; {}", is("paused")),
        resume: format!("{engine} unpause {id}; {}", is("running")),
        is_down: format!("{} || {}", is("stopped"), is("exited")),
        crash_log: format!(
            "[ $({engine} inspect --format '{{{{.RestartCount}}}}' {id}) -gt 0 ]; \
             {engine} logs --tail 8 {id} 2>&1"
        ),
    }
}
