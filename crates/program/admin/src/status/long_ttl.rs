//! Explains why restarts of voters take minutes after one use of a long TTL. Pure.

use std::time::Duration;

use quorate_config::duration;

/// The shortest TTL that is reported. A shorter wait is negligible compared with a voter's restart.
const MIN_REPORTED_TTL: Duration = Duration::from_mins(1);

/// The longest TTL that any election or lock of the key prefix has used, if it is far above this election's
/// TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LongTtl(Duration);

impl LongTtl {
    pub(crate) const COST: &str = "the voters store the longest TTL, so a restarted voter waits that long before it votes for all \
         elections and locks again";
    pub(crate) const REMEDY: &str = "give long TTLs a keyPrefix or a Helm release of their own. To clear this one, stop all \
                                     clients of the key prefix and run `quorate reset`, which erases all its elections \
                                     (docs/operate/redis.md#long-ttls)";

    /// Returns `None` unless `longest` is worth reporting. Up to twice `own` is normal, because the TTLs of
    /// one election's candidates may differ that much.
    pub(super) fn new(longest: Duration, own: Duration) -> Option<Self> {
        (longest >= MIN_REPORTED_TTL && longest > 2 * own).then_some(Self(longest))
    }

    pub(crate) fn finding(self) -> String {
        format!("a lock or an election of this key prefix has used a TTL of {}", duration::format(self.0))
    }

    pub(super) fn remark(self) -> String {
        format!("{}: {}; {}", self.finding(), Self::COST, Self::REMEDY)
    }
}
