//! Collects the decisions that follow from the options of `exec`, for the test that records them.

use quorate_config::Config;
use quorate_supervisor::guardian::Isolation;

use super::ballot_file::{self, Obstacle};
use super::{CommandKind, ExecSettings, container_stop_signals, extension, job, lease_policy, slots};
use crate::{Exit, reduced_safety};

/// The name and the value of each decision. Follows the steps of [`run`](super::run), without their effects.
#[must_use]
pub fn decisions(
    settings: &ExecSettings,
    mut config: Config,
    is_process_one: bool,
) -> Vec<(&'static str, String)> {
    let is_set = config.election_set.is_some();
    if settings.limit > 1 {
        config.election_set = Some(slots::elections(&config.election, settings.limit));
    }
    let work = settings.work_policy(&config);
    let crash_release = match ballot_file::path(&config, settings) {
        Ok(_) | Err(Obstacle::NotTmpfs | Obstacle::Io(_)) => "Ok".to_owned(),
        Err(obstacle) => format!("{obstacle:?}"),
    };
    let (on_port_in_use, may_inherit_port) = job::port_rules(settings);
    let mut plan = settings.command_plan(&config, Isolation::Group, config.http.listen);
    plan.is_process_one = is_process_one;
    let (elections, exit) = match settings.limit {
        _ if is_set => ("Set".to_owned(), super::outcome::ExitPolicy::on_shutdown(Exit::Success)),
        1 => ("One".to_owned(), extension::complete_plan(&mut plan, settings, "")),
        limit => (format!("Slots({limit})"), extension::complete_plan(&mut plan, settings, "")),
    };

    let decisions: [(_, &dyn std::fmt::Debug); _] = [
        ("elections", &format_args!("{elections}")),
        ("lease_policy", &lease_policy(settings)),
        ("acquire", &plan.acquire),
        ("on_exit", &plan.on_exit),
        ("runs_once", &plan.runs_once()),
        ("is_single_attempt", &plan.is_single_attempt()),
        ("on_lost", &plan.on_lost),
        ("exits_on_failure", &plan.exits_on_failure),
        ("hold_at_least", &plan.hold_at_least),
        ("hold_at_most", &plan.hold_at_most),
        ("holds_after_failure", &plan.holds_after_failure),
        ("children_timeout_after_success", &plan.leftovers_timeout(0)),
        ("children_timeout_after_failure", &plan.leftovers_timeout(1)),
        ("exit_on_shutdown", &exit.on_shutdown),
        ("conflict_exit_code", &exit.conflict_code),
        ("counts_crashes", &exit.crash_loop.is_some()),
        ("release_after_crash", &format_args!("{crash_release}")),
        ("pid_namespace", &settings.pid_namespace),
        ("catches_image_stop_signals", &!container_stop_signals(settings, is_set).is_empty()),
        ("has_trials", &work.revision.is_some()),
        ("has_trials_in_set", &work.revision.is_some_and(|revision| revision.has_set)),
        ("has_slots", &work.has_slots),
        ("waits_for_health_check", &work.has_health_check),
        ("unready_timeout", &work.unready_timeout),
        ("on_port_in_use", &on_port_in_use),
        ("may_inherit_port", &may_inherit_port),
        ("may_inherit_status_file", &job::inherits_status_file(settings)),
        ("logs_risks_as_info", &settings.is_once),
        ("logs_ignored_variables", &(settings.kind != CommandKind::Service)),
        ("logs_crash_release_obstacle", &ballot_file::logs_obstacle(&config, settings)),
        ("warns_of_no_namespace", &reduced_safety::warns_of_no_namespace(settings)),
        ("warns_of_second_start", &reduced_safety::warns_of_second_start(settings)),
        ("warns_of_prompts", &job::may_prompt(settings)),
    ];
    decisions.map(|(name, value)| (name, format!("{value:?}"))).into()
}
