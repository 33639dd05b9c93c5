//! The flags for the probes and hooks of a container, which `quorate inject` and the chart write.

use std::str::FromStr;

use clap::Args;
use quorate_supervisor::command::lifecycle::{ContainerProbe, Hook, Lifecycle};

#[derive(Debug, Args)]
#[command(
    next_help_heading = "Probes and hooks of the work (as in a pod's manifest, in JSON, with numbers for ports)"
)]
pub(super) struct LifecycleFlags {
    /// A probe that must pass after each start of the command, before the other probes run. If it fails, the
    /// leader hands over
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = ContainerProbe::from_str)]
    startup_probe: Option<ContainerProbe>,
    /// A probe of the running command. If it fails, the leader hands over
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = ContainerProbe::from_str)]
    liveness_probe: Option<ContainerProbe>,
    /// While this probe fails, the command keeps running, but is not ready
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = ContainerProbe::from_str)]
    readiness_probe: Option<ContainerProbe>,
    /// A probe of another container in the pod. The command is not ready until that has passed once.
    /// Repeatable
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = ContainerProbe::from_str)]
    other_container_probe: Vec<ContainerProbe>,
    /// A hook that runs after each start of the command. If it fails, the leader hands over
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = Hook::from_str)]
    post_start: Option<Hook>,
    /// A hook that runs before the stop signal at each handover, within timing.drainTimeout. It is left out
    /// if renewals fail
    #[arg(long, conflicts_with = "promote", value_name = "JSON", value_parser = Hook::from_str)]
    pre_stop: Option<Hook>,
    /// The host of probes and hooks that name none
    #[arg(long, value_name = "HOST", default_value = "localhost")]
    probe_host: String,
}

impl LifecycleFlags {
    pub(super) fn lifecycle(&self) -> Lifecycle {
        Lifecycle {
            startup: self.startup_probe.clone(),
            liveness: self.liveness_probe.clone(),
            readiness: self.readiness_probe.clone(),
            other_containers: self.other_container_probe.clone(),
            post_start: self.post_start.clone(),
            pre_stop: self.pre_stop.clone(),
            host: self.probe_host.trim_matches(['[', ']']).to_owned(),
        }
    }
}
