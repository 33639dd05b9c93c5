//! Hands the probes and hooks of the work to the candidate, which runs them for each start of the work.
//!
//! The kubelet would run them on standbys, too, where no work answers, and never at a handover.
//! `charts/quorate/templates/_exec-flags.tpl` writes the same options.

pub(crate) mod supported;

use serde_json::Value;

use crate::record::InjectionRecord;
use crate::views::{Container, ContainerMut, ContainerPort, Handler, HandlerKind};
use crate::{Refusal, Report, Settings, fields, health, other_containers};
use supported::SupportedHandler;

/// Flags with their values.
pub(crate) type Options = Vec<(&'static str, String)>;

const HANDLER_ACTIONS: [&str; 5] = ["exec", "httpGet", "tcpSocket", "grpc", "sleep"];

/// Why the candidate cannot run a handler. The messages are worded to follow "because it".
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unsupported {
    #[error("has no action that this version of Quorate knows")]
    NoAction,
    #[error("has the unknown {action}.{field} {value}")]
    UnknownValue { action: &'static str, field: &'static str, value: Value },
    #[error(transparent)]
    Port(#[from] UnknownPort),
}

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("names a port that the container lacks")]
pub(crate) struct UnknownPort;

/// The options for the probes of the work.
pub(crate) fn probe_options(
    work: Container,
    settings: &Settings,
    report: &mut Report,
) -> Result<Options, Refusal> {
    let (keys, options) = handlers_to_options(&HandlerKind::PROBES, work, settings, report)?;
    if !keys.is_empty() {
        report.change(format!("the candidate probes the work while it runs: {}", keys.join(", ")));
    }
    Ok(options)
}

/// Removes the lifecycle hooks from the container, and returns the options that pass them to the candidate.
pub(crate) fn move_hooks_to_options(
    work: Container,
    settings: &Settings,
    container: &mut ContainerMut,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<Options, Refusal> {
    let mut hooks = HandlerKind::HOOKS.to_vec();
    for (key, value) in fields::entries(work.lifecycle()).filter(|(_, value)| !value.is_null()) {
        let stays = match key.as_str() {
            // Never leave `postStart` to the kubelet: if the hook failed on a standby, the container would be
            // killed.
            "postStart" | "stopSignal" => false,
            "preStop" => !settings.options.has("--pre-stop") && is_unknown_hook(Handler(value)),
            _ => true,
        };
        if stays {
            hooks.retain(|hook| hook.key() != key);
            report.warn(format!(
                "this version of Quorate cannot take over its lifecycle.{}: the kubelet applies it to standbys, too, \
                 and never at a handover",
                key.escape_default()
            ));
        }
    }

    let (keys, options) = handlers_to_options(&hooks, work, settings, report)?;
    if !keys.is_empty() {
        report.change(format!("the candidate runs the work's hooks in each term: {}", keys.join(", ")));
    }
    for hook in hooks {
        record.replace_in_lifecycle(container, hook.key(), Value::Null);
    }
    Ok(options)
}

/// Whether the hook has an action, or a value in its action, that the candidate does not know.
fn is_unknown_hook(hook: Handler) -> bool {
    SupportedHandler::of(hook, false)
        .ok()
        .is_none_or(|known| action_key(&known.handler).is_none() && !known.warnings.is_empty())
}

fn action_key(handler: &Value) -> Option<&'static str> {
    HANDLER_ACTIONS.into_iter().find(|key| handler[key].is_object())
}

/// Whether the candidate gets a probe or a hook, from the container or from the user's options.
pub(crate) fn has_probe_or_hook(derived: &Options, settings: &Settings) -> bool {
    let is_derived = |flag: &str| derived.iter().any(|(derived, _)| *derived == flag);
    let mut flags = HandlerKind::PROBES
        .into_iter()
        .chain(HandlerKind::HOOKS)
        .map(HandlerKind::flag)
        .chain([other_containers::OTHER_PROBE_FLAG, health::PROBE_FLAG]);
    flags.any(|flag| is_derived(flag) || settings.options.has(flag))
}

/// Warns of probes that neither the kubelet nor the candidate will run as written.
pub(crate) fn warn_of_replaced_probes(work: Container, cause: &str, report: &mut Report) {
    let probes = HandlerKind::PROBES.into_iter().filter(|kind| work.handler(*kind).is_some());
    let keys: Vec<&str> = probes.map(HandlerKind::key).collect();
    if !keys.is_empty() {
        report
            .warn(format!("because of {cause}, these are not run as they are written: {}", keys.join(", ")));
    }
}

/// Converts the work's probes or hooks to options. Returns the keys of the converted handlers, and the
/// options.
fn handlers_to_options(
    kinds: &[HandlerKind],
    work: Container,
    settings: &Settings,
    report: &mut Report,
) -> Result<(Vec<&'static str>, Options), Refusal> {
    let mut keys = Vec::new();
    let mut options = Vec::new();
    for &kind in kinds {
        let Some(handler) = work.handler(kind) else { continue };
        let flag = kind.flag();

        match handler_json(kind, handler, work) {
            _ if settings.options.has(flag) => report.change(format!("{flag} replaces its {kind}")),
            Ok((json, warnings)) => {
                (settings.validate_handler)(flag, &json).map_err(|problem| Refusal::InvalidHandler {
                    handler: kind.key(),
                    flag,
                    problem,
                })?;
                warn_of_command(kind, handler, work, report);
                for warning in warnings {
                    report.warn(format!("the {kind} {warning}"));
                }
                keys.push(kind.key());
                options.push((flag, json));
            }
            Err(obstacle) => report.warn(format!("the {kind} is left out, because it {obstacle}")),
        }
    }
    Ok((keys, options))
}

/// Warns if the command of a probe or hook behaves differently once the container runs a candidate.
fn warn_of_command(kind: HandlerKind, handler: Handler, work: Container, report: &mut Report) {
    let line = fields::strings(handler.command()).collect::<Vec<_>>().join(" ");
    if line.split([';', '|', '&', '(', ')', '`', '\n']).any(may_match_candidate_process) {
        report.warn(format!(
            "the {kind} may mistake the candidate for the work: the candidate is process 1, and has the work's command \
             among its arguments. Find the work by `pgrep -x`, `pkill -x` or a pid file"
        ));
    }

    let indirect = work.env().filter(|variable| variable.value_from().is_some());
    for reference in indirect.map(|variable| format!("$({})", variable.name())) {
        if kind.is_probe() && line.contains(&reference) {
            report.warn(format!(
                "the candidate puts the value of {reference} into the command of the {kind}, which the kubelet does not \
                 do for valueFrom: if it is a secret, let the command read the variable itself"
            ));
        }
    }
}

/// Whether a shell command could mistake the candidate for the work, by searching full command lines or by
/// signalling process 1.
fn may_match_candidate_process(command: &str) -> bool {
    let words = || command.split_whitespace();
    let runs = |program: &str| words().any(|word| word.rsplit('/').next() == Some(program));
    let is_full = words().any(|word| word.starts_with('-') && word.contains('f'));
    runs("ps")
        || (runs("pgrep") || runs("pkill")) && is_full
        || runs("kill") && words().any(|word| word == "1")
}

/// The handler as JSON, with port numbers, and its [`SupportedHandler::warnings`].
pub(crate) fn handler_json(
    kind: HandlerKind,
    handler: Handler,
    work: Container,
) -> Result<(String, Vec<String>), Unsupported> {
    let SupportedHandler { mut handler, warnings } = SupportedHandler::of(handler, kind.is_probe())?;
    let action = action_key(&handler).ok_or(Unsupported::NoAction)?;
    if let Some(port) = handler.get_mut(action).and_then(|action| action.get_mut("port")) {
        *port = port_number(port, work)?.into();
    }
    // Escape `$`, because the kubelet expands $(NAME) and $$ in a command, and the handler must reach the
    // candidate unchanged.
    Ok((handler.to_string().replace('$', "$$"), warnings))
}

/// Resolves a port as the kubelet does: a port name of the container, or a number, which may be written as a
/// string.
pub(crate) fn port_number(port: &Value, work: Container) -> Result<u64, UnknownPort> {
    let named = port.as_str().and_then(|name| work.ports().named(name));
    let port = named.map_or(port, ContainerPort::raw_number);
    port.as_u64().or_else(|| port.as_str()?.parse().ok()).ok_or(UnknownPort)
}
