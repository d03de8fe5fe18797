//! Which faults this machine allows for the nodes of target files, and the namespaces for them.

use crate::plan::nemesis::FaultKind;
use crate::plan::remote::Site;
use crate::run::Run;
use crate::usage::usage_error;
use crate::world::external::file::TargetFile;
use crate::world::external::power;
use crate::world::switch::namespace;
use anyhow::Result;

/// Returns why a fault is not possible for the nodes of a target file. Changes nothing, so only
/// [`prepare`] finds out whether disks can lose power.
pub fn obstacle(fault: FaultKind, file: &TargetFile) -> Option<String> {
    let because = |why: &str| format!("not possible, because {why}");
    let uses_data = |node| file.node_commands(node).contains("{data}");
    let no_disk = (fault == FaultKind::Power && !(1..=file.nodes).any(uses_data))
        .then_some("only {data} can lose power, and no command uses it");
    if let Some(site) = &file.site {
        return remote_obstacle(fault, site, file).or(no_disk).map(because);
    }
    match fault {
        _ if !file.starts_nodes() => {
            Some(because("Quorate did not start this database; use a target file with `start`"))
        }
        FaultKind::Kill | FaultKind::Pause | FaultKind::Power => no_disk.map(because),
        FaultKind::Partition | FaultKind::Packet => lack_of("networks", namespace::test()),
        FaultKind::Clock | FaultKind::Slow => {
            Some("not possible for the nodes of a target file".to_owned())
        }
    }
}

/// The same for nodes that run elsewhere. Their agents find out the rest.
fn remote_obstacle(fault: FaultKind, site: &Site, file: &TargetFile) -> Option<&'static str> {
    use FaultKind::{Clock, Kill, Packet, Partition, Pause, Power, Slow};
    match (fault, site) {
        (Slow, _) => Some("only simulated nodes can be slowed down"),
        (Partition | Packet, _) | (Clock, Site::Ssh { .. }) => None,
        (_, Site::Ssh { .. }) => (!file.starts_nodes()).then_some(
            "Quorate did not start this database; use --like and a target file with `start`",
        ),
        (Kill, _) | (Pause, Site::Compose { .. }) => None,
        (Pause, _) => Some("Kubernetes cannot pause a pod"),
        (Clock, _) => Some("containers have no clock of their own"),
        (Power, _) => Some("the disks of containers belong to their engine"),
    }
}

fn lack_of(things: &str, result: Result<(), &str>) -> Option<String> {
    Some(format!("not possible, because nodes cannot have their own {things}: {}", result.err()?))
}

/// Keeps this process in the network of the machine, because a run needs a server there.
pub fn keep_network() {
    namespace::disable("clients in a network namespace could not reach the running server");
}

/// Enters the namespaces that these runs need, and fails if one of their faults is not possible.
/// This must precede the first run of a series: it cannot be undone, and needs a single thread.
pub fn prepare(runs: &[Run]) -> Result<()> {
    let files = runs.iter().filter_map(|run| Some((&run.plan, run.subject.file()?)));
    if files.clone().any(|(_, file)| !file.starts_nodes() || file.site.is_some()) {
        keep_network();
    }
    for (plan, file) in files.filter(|(_, file)| file.site.is_none()) {
        // This gives each node its own address. Without network faults, it may fail.
        let _ = namespace::enter();
        for fault in plan.faults() {
            let disks = || (fault == FaultKind::Power).then(|| lack_of("disks", power::enter()))?;
            if let Some(why) = obstacle(fault, file).or_else(disks) {
                return Err(usage_error(format!("{}: --nemesis {fault}: {why}", plan.target)));
            }
        }
    }
    Ok(())
}
