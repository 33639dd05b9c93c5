//! When the holder of each name last renewed, as polls show. That holder has checked the address about then, and
//! has reserved the name if need be.

use std::collections::BTreeMap;

use crate::{LeaseKey, Moment, Observation};

#[derive(Debug, Default)]
pub(super) struct SeenRenewals {
    by_name: BTreeMap<Box<str>, Moment>,
    /// The number of names at which old ones are forgotten: twice as many as were left the last time.
    prune_at: usize,
}

impl SeenRenewals {
    pub(super) fn record(&mut self, name: &str, observation: &Observation, received: Moment) {
        let Observation { key: LeaseKey::Holders { left }, ttl: Some(ttl), .. } = *observation else {
            return;
        };
        let renewed = received.minus(ttl.saturating_sub(left));
        if let Some(before) = self.by_name.get_mut(name) {
            *before = before.latest(renewed);
            return;
        }
        // Names come and go. Forgetting one too early only makes its next handover wait for a check.
        if self.by_name.len() >= self.prune_at {
            self.by_name.retain(|_, &mut at| received.leader_elapsed(at) < ttl);
            self.prune_at = 2 * self.by_name.len();
        }
        self.by_name.insert(name.into(), renewed);
    }

    pub(super) fn latest(&self, name: &str) -> Option<Moment> {
        self.by_name.get(name).copied()
    }
}
