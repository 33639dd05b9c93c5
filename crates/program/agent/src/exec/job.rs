//! What differs at the start of a job: its port, and its warnings.

use std::io::{self, IsTerminal};

use quorate_config::{Advertise, Config, Environment, PublisherSettings, service_flags};
use quorate_supervisor::gate::runner::OnExit;

use super::{CommandKind, ExecSettings};
use crate::BindError;
use crate::http_thread::{OnPortInUse, Port};

/// Binds the port for HTTP. If a job finds its inherited port in use, the configuration is that of a running
/// service. The job then takes a free port, and leaves the Kubernetes publishers and the status file to the
/// service.
pub(super) fn bind_port(config: &mut Config, settings: &ExecSettings) -> Result<Port, BindError> {
    let (taken, is_inherited) = port_rules(settings);
    match Port::bind(config, taken) {
        Err(error) if error.is_address_in_use() && is_inherited => {
            let inherited = config.http.listen.port();
            config.http.listen.set_port(0);
            config.publishers = PublisherSettings::default();
            config.status_file.take_if(|_| inherits_status_file(settings));

            let port = Port::bind(config, taken)?;
            if let Advertise::Given(address) = &mut config.advertise
                && let Some(host) = address.strip_suffix(&format!(":{inherited}"))
            {
                *address = format!("{host}:{}", port.address.port());
            }

            tracing::info!(
                taken = inherited,
                port = port.address.port(),
                "another process has the configured port for HTTP: this job takes another one"
            );
            Ok(port)
        }
        bound => bound,
    }
}

/// Logs what a job lacks, although its user may count on it.
pub(super) fn log_warnings(settings: &ExecSettings) {
    let environment = Environment::for_this_process();
    let is_ignored = |name: &String| name != "QUORATE_ON_LOST" && environment.raw(name).is_some();
    let ignored: Vec<_> = service_flags::variables().filter(is_ignored).collect();
    if settings.kind != CommandKind::Service && !ignored.is_empty() {
        tracing::info!(
            variables = ignored.join(", "),
            "this line is a job: ignoring the variables of a service"
        );
    }

    let variable = service_flags::variable("--hold-at-most");
    if settings.hold_at_most.is_none() && ignored.contains(&variable) {
        tracing::warn!(
            "{variable} is ignored, because a job does not read the variables of a service: \
             give --hold-at-most to limit this job"
        );
    }

    // A line with `--on-exit exit` that is typed at a terminal is a lock, whatever its environment.
    let may_prompt = may_prompt(settings);
    if may_prompt && io::stdin().is_terminal() {
        tracing::warn!(
            "the command cannot read from this terminal: a question gets an empty answer, which may mean yes, and a \
             password prompt hangs. Pass answers and passwords by flags, files or a pipe"
        );
    } else if may_prompt && io::stderr().is_terminal() {
        // A password prompt opens the terminal itself, even if the standard input is a pipe.
        tracing::warn!("the command cannot read from this terminal: if it prompts for a password, it hangs");
    }
}

pub(super) fn port_rules(settings: &ExecSettings) -> (OnPortInUse, bool) {
    // Nobody probes the port of a job, and cron would mail a warning after each run.
    let taken = if settings.kind == CommandKind::Service {
        OnPortInUse::UseFreePortAndWarn
    } else {
        OnPortInUse::UseFreePort
    };

    let is_inherited =
        settings.kind == CommandKind::Job && !settings.keys_from_flags.contains(&"http.listen");
    (taken, is_inherited)
}

pub(super) fn inherits_status_file(settings: &ExecSettings) -> bool {
    !settings.keys_from_flags.contains(&"statusFile")
}

pub(super) fn may_prompt(settings: &ExecSettings) -> bool {
    settings.kind != CommandKind::Service || settings.on_exit == OnExit::Exit
}
