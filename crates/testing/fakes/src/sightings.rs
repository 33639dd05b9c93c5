//! What a voter remembers of another voter's new data (protocol.md §14).

use quorate_proto::Sighting;

use super::RequestContext;

/// For how long a sighting is shown: ten minutes.
const LIFETIME_US: u64 = 600_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct StoredSighting {
    sighting: Sighting,
    stored_us: u64,
}

impl RequestContext<'_> {
    pub(super) fn shown_sighting(&self) -> Option<Sighting> {
        let StoredSighting { sighting, stored_us } = self.memory.sighting?;
        (self.server.time_us.checked_sub(stored_us)? < LIFETIME_US).then_some(sighting)
    }

    pub(super) fn store_sighting(&mut self, sighting: Sighting) {
        let is_known = self.shown_sighting().is_some_and(|known| known.began_us >= sighting.began_us);
        if self.memory.floor.is_some() && !is_known {
            self.memory.sighting = Some(StoredSighting { sighting, stored_us: self.server.time_us });
        }
    }
}
