//! Refuses to make singletons of several workloads that nobody has chosen.
//!
//! A chart often has a web server or a database next to its worker, and Helm hides the reports of a
//! post-renderer that succeeds.

use crate::skip_reason::{self, SkipReason};
use crate::workload::Workload;
use crate::{Error, Mode, SettingsSource, manifests};

/// Fails if several workloads would be injected, and `quorate exec` would wrap one that neither `only`, the
/// label nor an earlier injection chooses.
pub(crate) fn refuse_unchosen_workloads(
    manifests: &str,
    only: &[String],
    source: &dyn SettingsSource,
) -> Result<(), Error> {
    // Invalid settings are reported later, with the name of their workload.
    if !only.is_empty() || !source.settings(None).is_ok_and(|settings| settings.mode == Mode::Exec) {
        return Ok(());
    }

    let mut names = Vec::new();
    let mut is_each_chosen = true;
    manifests::map_objects(manifests, |object| {
        if let Some(workload) = Workload::of(object).filter(|one| SkipReason::of(one, only) == Ok(None)) {
            names.push(workload.to_string());
            is_each_chosen &= skip_reason::has_record(&workload) || skip_reason::has_opted_in(&workload);
        }
        Ok(Vec::new())
    })?;
    if names.len() > 1 && !is_each_chosen { Err(Error::UnchosenWorkloads(names)) } else { Ok(()) }
}
