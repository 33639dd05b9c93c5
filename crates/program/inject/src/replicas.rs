//! `--replicas`. The number stays as it is in later injections, and only a removal restores the former one.

use serde_json::Value;

use crate::record::Record;
use crate::workload::Workload;
use crate::{Report, Settings, fields};

const KEY: &str = "replicas";

/// `before` is the workload as it came in. The undoing of the `former` injection has restored an older number in `object`.
pub(crate) fn set(
    workload: &Workload,
    before: &Value,
    object: &mut Value,
    settings: &Settings,
    former: Option<&Record>,
    record: &mut Record,
    report: &mut Report,
) -> Result<(), String> {
    let present = &before["spec"][KEY];
    let wanted = settings.replicas.map(Value::from).filter(|_| workload.has_replicas());
    if settings.replicas.is_some() && wanted.is_none() {
        report.note(format!("--replicas does not apply to a {}", workload.kind));
    }
    let mut original = former.and_then(|former| former.former_spec.get(KEY));
    if let Some(wanted) = wanted.as_ref().filter(|wanted| *wanted != present) {
        report.change(format!("{KEY}: {wanted}"));
        // A workload that was scaled down for the injection is not meant to stay down after a removal.
        original = original.or((*present != 0).then_some(present));
    }
    if wanted.is_some() || original.is_some() {
        fields::replace(fields::mapping(object, &["spec"])?, KEY, wanted.unwrap_or_else(|| present.clone()));
    }
    record.former_spec.extend(original.map(|original| (KEY.to_owned(), original.clone())));
    Ok(())
}

/// After a removal has restored the former number. It must not start a workload that has been scaled down.
pub(crate) fn finish_removal(before: &Value, object: &mut Value, record: &Record, report: &mut Report) {
    match record.former_spec.get(KEY) {
        Some(_) if before["spec"][KEY] == 0 => object["spec"][KEY] = 0.into(),
        Some(former) => {
            report.change(format!("{KEY}: {}, as before --replicas", former.as_u64().unwrap_or(1)));
        }
        None => {}
    }
}
