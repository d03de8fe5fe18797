//! The way to the pods of a `StatefulSet`: all calls of `kubectl` are in this file.
//!
//! The agent runs in an ephemeral container (`kubectl debug`), which shares the network of its pod.
//! It is started with `kubectl exec`, because that closes its stdin when the connection ends.
//!
//! A kill deletes the pod with the shortest grace period, and the controller replaces it at once.
//! With `--force`, the old pod could run beside the new one, which no database has to survive.

use super::commands::{Access, Container, bootstrap, output};
use crate::plan::command::quote;
use anyhow::{Context, Result};

/// The variable with the image of the ephemeral container, which needs a shell, and its default.
const IMAGE: (&str, &str) = ("QUORATE_AGENT_IMAGE", "debian:stable-slim");
/// The main process of that container, which cannot be removed from its pod. It ends soon after the
/// agent has removed its folder.
const WAIT: &str = "mkdir -p /dev/net; [ -e /dev/net/tun ] || mknod /dev/net/tun c 10 200; sleep 60; \
                    while ls /var/tmp/quorate.* >/dev/null 2>&1; do sleep 1; done";

fn kubectl(namespace: &str) -> String {
    format!("kubectl --namespace {}", quote(namespace))
}

/// Returns a number in the `spec` of a set; 0 if it is missing.
pub(super) fn spec(namespace: &str, set: &str, field: &str) -> Result<usize> {
    let get = format!("{} get statefulset {}", kubectl(namespace), quote(set));
    let number = output(&format!("{get} --output 'jsonpath={{.spec.{field}}}'"))?;
    let number = if number.is_empty() { "0" } else { number.as_str() };
    number.parse().with_context(|| format!("`{field}` of {set} is {number:?}"))
}

/// Returns the commands for the pod with this ordinal.
pub(super) fn access(namespace: &str, set: &str, ordinal: usize) -> Result<Access> {
    let (kubectl, name) = (kubectl(namespace), format!("{set}-{ordinal}"));
    let pod = quote(&name);
    let get = |fields: &str| {
        format!("{kubectl} get pod {pod} --ignore-not-found --output 'jsonpath={fields}'")
    };
    let image = quote(&std::env::var(IMAGE.0).unwrap_or_else(|_| IMAGE.1.to_owned()));
    let exec = format!("{kubectl} exec {pod} --container $name");
    let agent = format!(
        "name=quorate-$$-$(date +%s); \
         {kubectl} debug {pod} --container $name --profile netadmin --image {image} \
         -- sh -c {} >&2; \
         tries=0; until {exec} -- true 2>/dev/null || [ $((tries += 1)) = 120 ]; \
         do sleep 0.5; done; \
         exec {exec} --stdin -- sh -c {}",
        quote(WAIT),
        quote(&bootstrap("")?),
    );
    // The exit code of a container that restarts is not the pod's to report, so both count as
    // kills.
    let life = get("{.metadata.uid} {.status.containerStatuses[*].restartCount}");
    let container = Container {
        watch: format!(
            "until first=$({life}); do sleep 1; done; {kubectl} logs {pod} --follow --tail 20 & \
             while sleep 0.5; do now=$({life}) || continue; [ \"$now\" = \"$first\" ] || exit 137; done"
        ),
        kill: format!("{kubectl} delete pod {pod} --now"),
        start: format!(
            "tries=0; until [ \"$({})\" = Running ]; do [ $((tries += 1)) != 240 ]; sleep 0.5; done",
            get("{.status.phase}")
        ),
        is_down: "false".into(),
        crash_log: "false".into(),
        // No plan pauses a pod: see `run::machine::obstacle`.
        ..Container::default()
    };
    Ok(Access { name, agent, container: Some(container) })
}
