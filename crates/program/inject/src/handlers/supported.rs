//! Reduces a probe or hook to what the candidate knows, because Kubernetes extends this format.
//!
//! `quorate.knownHandler` in `charts/quorate/templates/_work-handlers.tpl` has the same rules.

use quorate_work_contract::handler_fields::{HOOK_FIELDS, PROBE_FIELDS, known_subfields};
use serde_json::Value;

use super::Unsupported;
use crate::fields;
use crate::views::Handler;

/// The enum fields of handlers, as action, field and allowed values. The first value is the default.
const ENUM_FIELDS: [(&str, &str, [&str; 2]); 3] = [
    ("httpGet", "scheme", ["HTTP", "HTTPS"]),
    ("httpGet", "protocol", ["HTTP1", "HTTP2"]),
    ("grpc", "mode", ["Plaintext", "TLS"]),
];
/// The fields of [`ENUM_FIELDS`] that have no effect in a hook. Their defaults are left out, because only some
/// versions of Kubernetes fill them in.
const PROBE_ONLY_FIELDS: [&str; 2] = ["protocol", "mode"];

pub(crate) struct SupportedHandler {
    pub(crate) handler: Value,
    /// A warning for each change that may matter, worded to follow "the livenessProbe …".
    pub(crate) warnings: Vec<String>,
}

impl SupportedHandler {
    /// Removes unknown fields from a handler. An unknown enum value is an error, because a probe in the wrong
    /// protocol would stop healthy work.
    pub(crate) fn of(handler: Handler, is_probe: bool) -> Result<Self, Unsupported> {
        let mut handler = fields::without_nulls(handler.raw());
        let mut unknown = remove_unknown(&mut handler, if is_probe { PROBE_FIELDS } else { HOOK_FIELDS });

        for (action, field, values) in ENUM_FIELDS {
            let Some(Value::Object(request)) = handler.get_mut(action) else { continue };
            let Some(value) = request.get(field) else { continue };
            if value == "" || PROBE_ONLY_FIELDS.contains(&field) && (value == values[0] || !is_probe) {
                request.remove(field);
            } else if !values.iter().any(|known| value == known) {
                return Err(Unsupported::UnknownValue { action, field, value: value.clone() });
            }
        }

        unknown.dedup();
        let warning =
            |path| format!("is run without its field {path}, which this version of Quorate does not know");
        Ok(Self { handler, warnings: unknown.into_iter().map(warning).collect() })
    }
}

/// Removes unknown fields recursively, and returns their paths, such as `httpGet.method`. `known` lists the
/// allowed top-level fields.
fn remove_unknown(value: &mut Value, known: &[&str]) -> Vec<String> {
    let mut paths = Vec::new();
    match value {
        Value::Array(list) => paths.extend(list.iter_mut().flat_map(|item| remove_unknown(item, known))),
        Value::Object(map) => map.retain(|name, inner| {
            let is_known = known.contains(&name.as_str());
            if is_known {
                let within = remove_unknown(inner, known_subfields(name));
                paths.extend(within.iter().map(|path| format!("{name}.{path}")));
            } else {
                paths.push(name.escape_default().to_string());
            }
            is_known
        }),
        _ => {}
    }
    paths
}
