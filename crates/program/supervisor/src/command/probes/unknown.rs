//! Fields and values of probes and hooks that a later Kubernetes may have.
//!
//! An unknown field is ignored. An action with an unknown value is left out, because a request in the wrong
//! protocol would fail, and end healthy work again and again. Both are logged.
//! `crates/program/inject/src/handlers/supported.rs` has the same rules.

use quorate_work_contract::handler_fields::known_subfields;
pub(super) use quorate_work_contract::handler_fields::{HOOK_FIELDS, PROBE_FIELDS};
use serde_json::Value;

use super::manifest::{Action, Grpc, GrpcMode, HttpGet, Protocol, Scheme};

/// The paths of all unknown fields, such as `httpGet.method`. `known` lists the valid top-level fields.
pub(super) fn fields(value: &Value, known: &[&str]) -> Vec<String> {
    let mut paths: Vec<String> =
        value.as_array().into_iter().flatten().flat_map(|item| fields(item, known)).collect();
    for (name, inner) in value.as_object().into_iter().flatten().filter(|(_, inner)| !inner.is_null()) {
        if known.contains(&name.as_str()) {
            paths.extend(fields(inner, known_subfields(name)).iter().map(|path| format!("{name}.{path}")));
        } else {
            paths.push(name.clone());
        }
    }
    paths
}

/// The field whose value is unknown, if there is one.
pub(super) fn value(action: &Action) -> Option<&'static str> {
    match action {
        Action::HttpGet(HttpGet { scheme: Some(Scheme::Unknown), .. }) => Some("httpGet.scheme"),
        Action::HttpGet(HttpGet { protocol: Some(Protocol::Unknown), .. }) => Some("httpGet.protocol"),
        Action::Grpc(Grpc { mode: Some(GrpcMode::Unknown), .. }) => Some("grpc.mode"),
        _ => None,
    }
}

/// Warns about unknown fields and values. Logs only field names, because values may be secret.
pub(super) fn warn(election: &str, action: &Action, fields: &[String]) {
    if !fields.is_empty() {
        tracing::warn!(
            election,
            fields = fields.join(", "),
            "a probe or hook has unknown fields; ignoring them"
        );
    }
    if let Some(field) = value(action) {
        tracing::warn!(
            election,
            field,
            "a probe or hook has an unknown value; it is not run, and counts as passed"
        );
    }
}
