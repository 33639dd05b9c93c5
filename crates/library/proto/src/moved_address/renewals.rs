//! When the holder of each name last renewed, as polls show. That holder has checked the address about then, and
//! has reserved the name if need be. A grant shows neither, because its attempt may fail before its check ends.

use std::collections::BTreeMap;

use crate::{LeaseKey, Moment, Observation, RecordVersion};

#[derive(Debug, Default)]
pub(super) struct SeenRenewals {
    by_name: BTreeMap<Box<str>, SeenLease>,
    /// The number of names at which old ones are forgotten: twice as many as were left the last time.
    prune_at: usize,
}

#[derive(Debug)]
struct SeenLease {
    record: RecordVersion,
    /// When that version was written, by a grant or a renewal.
    written: Moment,
    /// The last renewal, by this holder or an earlier one.
    renewed: Option<Moment>,
}

impl SeenRenewals {
    pub(super) fn record(&mut self, name: &str, observation: &Observation, received: Moment) {
        let Observation { key: LeaseKey::Holders { left }, ttl: Some(ttl), seen: record, .. } = *observation
        else {
            return;
        };
        let written = received.minus(ttl.saturating_sub(left));
        if let Some(before) = self.by_name.get_mut(name) {
            let is_renewal = record.holder == before.record.holder && record.version > before.record.version;
            *before =
                SeenLease { record, written, renewed: is_renewal.then_some(written).or(before.renewed) };
            return;
        }
        // Names come and go. Forgetting one too early only makes its next handover wait for a check.
        if self.by_name.len() >= self.prune_at {
            self.by_name.retain(|_, lease| received.leader_elapsed(lease.written) < ttl);
            self.prune_at = 2 * self.by_name.len();
        }
        self.by_name.insert(name.into(), SeenLease { record, written, renewed: None });
    }

    pub(super) fn latest(&self, name: &str) -> Option<Moment> {
        self.by_name.get(name)?.renewed
    }
}
