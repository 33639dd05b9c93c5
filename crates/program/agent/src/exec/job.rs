//! What differs at the start of a job: its port, its name, and its warnings.

use std::io::{self, IsTerminal};

use quorate_config::once::{self, JOB_NAME_VARIABLE, JOB_SEPARATOR};
use quorate_config::{Advertise, Config, Environment, PublisherSettings, service_flags};
use quorate_host::clock;

use super::{ExecPlan, PortRules};
use crate::BindError;
use crate::http_thread::Port;

/// Binds the port for HTTP. If a job finds its inherited port in use, the configuration is that of a running
/// service. The job then takes a free port, and leaves the Kubernetes publishers and the status file to the
/// service.
pub(super) fn bind_port(config: &mut Config, rules: PortRules) -> Result<Port, BindError> {
    match Port::bind(config, rules.on_port_in_use) {
        Err(error) if error.is_address_in_use() && rules.may_inherit_port => {
            let inherited = config.http.listen.port();
            config.http.listen.set_port(0);
            config.publishers = PublisherSettings::default();
            config.status_file.take_if(|_| rules.may_inherit_status_file);

            let port = Port::bind(config, rules.on_port_in_use)?;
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

/// The name of this pod's Job, if a `CronJob` has scheduled that.
pub(super) fn scheduled_name(identity: &str) -> Option<String> {
    let name = Environment::for_this_process().text(JOB_NAME_VARIABLE).map(str::to_owned);
    let has_job = identity.rsplit_once(JOB_SEPARATOR).is_some_and(|(_, uid)| !uid.is_empty());
    if has_job && name.is_none() {
        tracing::warn!(
            "{JOB_NAME_VARIABLE} is not set, without which the pod of a CronJob may repeat a completed run: run \
             `quorate inject --reuse-values` on the manifest"
        );
    }
    name.filter(|name| once::due_minute(name, clock::now().wall_us).is_some())
}

/// Logs what a job lacks, although its user may count on it.
pub(super) fn log_warnings(plan: &ExecPlan) {
    let environment = Environment::for_this_process();
    let is_ignored = |name: &String| environment.raw(name).is_some();
    let ignored: Vec<_> = service_flags::variables().filter(is_ignored).collect();
    if plan.log.logs_ignored_variables && !ignored.is_empty() {
        tracing::info!(
            variables = ignored.join(", "),
            "this line is a job: ignoring the variables of a service"
        );
    }

    let variable = service_flags::variable("--hold-at-most");
    if plan.rules.hold_at_most.is_none() && ignored.contains(&variable) {
        tracing::warn!(
            "{variable} is ignored, because a job does not read the variables of a service: \
             give --hold-at-most to limit this job"
        );
    }

    if plan.log.warns_of_prompts && io::stdin().is_terminal() {
        tracing::warn!(
            "the command cannot read from this terminal: a question gets an empty answer, which may mean yes, and a \
             password prompt hangs. Pass answers and passwords by flags, files or a pipe"
        );
    } else if plan.log.warns_of_prompts && io::stderr().is_terminal() {
        // A password prompt opens the terminal itself, even if the standard input is a pipe.
        tracing::warn!("the command cannot read from this terminal: if it prompts for a password, it hangs");
    }
}
