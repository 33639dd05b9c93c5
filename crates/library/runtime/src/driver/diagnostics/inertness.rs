//! Reports when the voters' data conflicts with the configuration (the candidate is *inert*), or a majority
//! has lost its data (the candidate is *halted*, or begins a new epoch).

use std::time::Duration;

use quorate_proto::{
    Candidate, FORMAT, Mismatch, Now, RecordLocation, ResetKind, TRUST_REMEDY, Term, VoterIndex,
    trust_mode_of_stored_format, whole_ms,
};

use super::reporter::Reporter;
use crate::control::ForeignRecord;
use crate::report::metrics_sink::MetricEvent;
use crate::report::status::InertReason;

/// The last reported reasons why this candidate cannot be elected until an operator intervenes.
#[derive(Default)]
pub(crate) struct ReportedInertReasons {
    mismatch: Option<Box<MismatchedSetting>>,
    /// A majority of voters lost its data, and `onEpochReset` forbids starting a new epoch of terms.
    is_halted: bool,
}

/// A [`Mismatch`] without the voter's index, so that the same mismatch at another voter is not reported
/// again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MismatchedSetting {
    Electorate,
    Ttl { theirs: Duration, ours: Duration },
}

impl From<Mismatch> for MismatchedSetting {
    fn from(mismatch: Mismatch) -> Self {
        match mismatch {
            Mismatch::Electorate { voter: _ } => Self::Electorate,
            Mismatch::Ttl { voter: _, theirs, ours } => Self::Ttl { theirs, ours },
        }
    }
}

impl ReportedInertReasons {
    pub(crate) fn has_mismatch(&self) -> bool {
        self.mismatch.is_some()
    }

    pub(crate) fn halt(&mut self, now: Now, kind: ResetKind, reporter: &Reporter) {
        self.is_halted = true;
        reporter.handle.set_inert_reason(Some(InertReason::Halted));
        reporter.handle.record_transition(now, "halted", None, kind.word());
        tracing::error!(election = %reporter.election(), kind = kind.word(),
            "halted: a majority of voters lost their data, and onEpochReset is halt; \
             to begin a new epoch stop all candidates, run `quorate reset`, and start them");
    }

    /// Clears the halted state once this candidate leads, or every voter's last response had a floor (a bound
    /// on all earlier terms).
    pub(crate) fn clear_halt_if_resolved(&mut self, is_leading: bool, core: &Candidate, reporter: &Reporter) {
        let has_all_floors = || core.observations().all(|seen| seen.memory.has_floor);
        if self.is_halted && !core.is_halted() && (is_leading || has_all_floors()) {
            self.is_halted = false;
            reporter.handle.set_inert_reason(None);
        }
    }

    /// Reports that a configuration mismatch has begun or ceased to keep this candidate from being elected.
    pub(crate) fn set_mismatch(
        &mut self,
        now: Now,
        mismatch: Option<Mismatch>,
        core: &Candidate,
        reporter: &Reporter,
    ) {
        let setting = mismatch.map(|mismatch| Box::new(mismatch.into()));
        if self.mismatch == setting {
            return;
        }
        self.mismatch = setting;

        let election = reporter.election();
        reporter.publish_foreign_record(None);
        match mismatch {
            None => tracing::info!(%election, "no longer inert"),
            Some(Mismatch::Electorate { voter }) => report_foreign_record(now, voter, core, reporter),
            Some(Mismatch::Ttl { voter, theirs, ours }) => reporter.log_rate_limited(("lock", "ttl"), now.at, || {
                tracing::error!(%election, voter = reporter.voters.name(voter),
                    theirs_ms = whole_ms(theirs), ours_ms = whole_ms(ours),
                    "inert: timing.ttl differs from the leader's ttl by more than a factor of two; change it in smaller steps");
            }),
        }

        let reason = mismatch.map(|mismatch| match mismatch {
            Mismatch::Electorate { voter } if reporter.voters.foreign_format(voter).is_some() => {
                InertReason::Format
            }
            Mismatch::Electorate { .. } => InertReason::Electorate,
            Mismatch::Ttl { .. } => InertReason::Ttl,
        });
        reporter.handle.set_inert_reason(reason.or_else(|| self.is_halted.then_some(InertReason::Halted)));
        reporter.handle.record_transition(now, "inert", None, reason.map_or("ended", InertReason::word));
    }
}

/// Reports an election record that other candidates wrote for other voters or in another format, and logs the
/// remedy.
fn report_foreign_record(now: Now, voter: VoterIndex, core: &Candidate, reporter: &Reporter) {
    let election = reporter.election();
    let name = reporter.voters.name(voter);
    let format = reporter.voters.foreign_format(voter);
    let ours = core.trust_servers();

    if let Some(theirs) = format.and_then(trust_mode_of_stored_format).filter(|&theirs| theirs != ours) {
        reporter.publish_foreign_record(Some(ForeignRecord::Trust { theirs, ours }));
        reporter.log_rate_limited(("lock", "format"), now.at, || {
            tracing::error!(%election, voter = name,
                "inert: this voter's data was written with trustServers: {theirs}, and this candidate has {ours}; {TRUST_REMEDY}");
        });
        return;
    }

    if let Some(theirs) = format {
        reporter.publish_foreign_record(Some(ForeignRecord::Format(theirs.to_owned())));
        reporter.log_rate_limited(("lock", "format"), now.at, || {
            tracing::error!(%election, voter = name, theirs, ours = FORMAT,
                "inert: this voter's record has the format of another version of Quorate; run one version everywhere");
        });
        return;
    }

    let theirs = reporter.voters.electorate(voter).unwrap_or("unreadable");
    let ours = reporter.handle.candidate_info().voters.electorate();
    reporter.publish_foreign_record(Some(ForeignRecord::Voters(theirs.to_owned())));
    reporter.log_rate_limited(("lock", "electorate"), now.at, || {
        tracing::error!(%election, voter = name, theirs, ours, error = reporter.voters.error(voter),
            "inert: this voter's record belongs to another list of voters; `quorate status` with this \
             configuration says which list to configure, also in a change of voters");
    });
}

/// Warns that the previous holder's TTL differs from this candidate's TTL by more than a factor of two.
pub(crate) fn report_ttl_mismatch(now: Now, theirs: Duration, ours: Duration, reporter: &Reporter) {
    reporter.log_rate_limited(("lock", "former ttl"), now.at, || {
        tracing::warn!(election = %reporter.election(), theirs_ms = whole_ms(theirs),
            ours_ms = whole_ms(ours),
            "the last holder's ttl differs from this candidate's by more than a factor of two, so a loss of data \
             at a voter may give two holders; use one ttl for this name");
    });
}

pub(crate) fn report_epoch_reset(
    now: Now,
    kind: ResetKind,
    floor: Term,
    core: &Candidate,
    reporter: &Reporter,
) {
    let election = reporter.election();
    if kind == ResetKind::First
        && core.observations().any(|observed| observed.location == RecordLocation::Memory)
    {
        tracing::info!(%election, floor,
            "upgrade: the voters begin to store format 2; their data is kept");
        return;
    }

    reporter.count(MetricEvent::EpochReset(kind));
    reporter.handle.record_transition(now, "epoch-reset", None, kind.word());

    match kind {
        ResetKind::First => {
            tracing::info!(%election, floor, "first epoch: the voters had no data");
        }
        ResetKind::Forgotten => {
            tracing::warn!(%election, kind = kind.word(), floor,
                "epoch reset: a majority of voters lost their data; started a new epoch above the highest known term");
        }
        ResetKind::Unreadable => {
            tracing::warn!(%election, kind = kind.word(), floor,
                "epoch reset: a voter lost its data, and too few others can be reached to tell the highest term; started a new \
                 epoch above the highest known one");
        }
    }
}
