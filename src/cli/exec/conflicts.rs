//! Refuses options of `exec` that contradict each other or the configuration.

use quorate_config::Config;
use quorate_supervisor::command::runner::{OnExit, RunRules};

use super::ExecArguments;

/// Returns the message for the first conflict. `rules` has the defaults that the options imply.
pub(super) fn check(options: &ExecArguments, rules: &RunRules, config: &Config) -> Result<(), &'static str> {
    let is_set = config.election_set.is_some();
    let has_slots = options.limit > 1;
    let has_roles = options.roles.roles().is_some();
    let on_exit = rules.kind.on_exit();
    let restarts = on_exit == OnExit::Restart;
    let holds = !rules.hold_at_least.is_zero();
    let publishers = &config.publishers;
    let shows_leader = publishers.pod_label.is_some()
        || publishers.endpoint_slice.is_some()
        || publishers.lease_mirror.is_some()
        || publishers.pod_deletion_cost;

    // `--once` comes first, because the other messages would name flags that `--once` only implies.
    Err(if options.once && is_set {
        "--once: it is for one election, and several are given. Start one exec for each job"
    } else if options.once && has_roles {
        "--once: it is for jobs, and cannot be combined with --promote"
    } else if options.once && restarts && holds {
        "--once keeps a command from running again, and --on-exit restart runs it again; remove one of the two"
    } else if is_set && options.acquire_timeout.is_some() {
        "--acquire-timeout: it is for one election, and several are given. With several elections each process \
         leads only its share, so not being elected is not a reason to give up. Start one exec for each job"
    } else if has_roles && on_exit == OnExit::Hold {
        "--on-exit hold: it cannot be combined with --promote, which needs a running command to lead"
    } else if has_roles && restarts {
        "--on-exit restart: with --promote the command is restarted anyway, as a standby. Remove the flag"
    } else if has_roles && options.acquire_timeout.is_some() {
        "--acquire-timeout: it cannot be combined with --promote, because the command then runs on standbys, too"
    } else if has_roles && holds {
        "--hold-at-least: it is for jobs, and cannot be combined with --promote"
    } else if has_roles && rules.hold_at_most.is_some() {
        "--hold-at-most: it is for jobs, and cannot be combined with --promote"
    } else if has_roles && options.children_timeout.is_some() {
        "--children-timeout: it is for jobs, and cannot be combined with --promote"
    } else if has_roles && has_slots {
        "--limit: it cannot be combined with --promote, which promotes the command of a single leader"
    } else if restarts && holds {
        "--hold-at-least keeps a command from running again, and --on-exit restart runs it again; remove one of the two"
    } else if rules.hold_at_most.is_some() && on_exit == OnExit::Hold {
        "--hold-at-most: --on-exit hold keeps the lease without a limit; remove one of the two"
    } else if rules.hold_at_most.is_some_and(|longest| longest < rules.hold_at_least) {
        "--hold-at-most is shorter than --hold-at-least: raise the first, or lower the second"
    } else if has_slots && is_set {
        "--limit: it is for one name, and several are given. Start one exec for each name"
    } else if has_slots && (config.priority > 0 || config.failback.is_some()) {
        "--limit: priority and failback choose one leader, and slots go to any candidate. Remove them"
    } else if has_slots && shows_leader {
        "--limit: the settings under gates publish one leader in Kubernetes, and slots have several. Turn off all except gates.events"
    } else {
        return Ok(());
    })
}
