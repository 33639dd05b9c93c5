//! Lets a candidate's owner (the code that started it) control campaigning and watch the progress.
//!
//! The desired state is a shared value instead of a message. Setting the value never waits, so it works in
//! `drop`. The election's task acts on the latest value.

pub(crate) mod cause_slot;
pub(crate) mod inbox;
pub(crate) mod resigner;
pub(crate) mod verify;

use std::time::Duration;

use quorate_proto::Term;
use quorate_redis::CrashedLeader;
use tokio::sync::watch;

use self::cause_slot::EndCause;
use self::inbox::{Inbox, InboxReader};
use crate::report::history::Cause;

/// Whether and when a candidate should lead, as requested through [`CandidateControl`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DesiredState {
    /// Whether to campaign.
    pub campaign: bool,
    /// Leaderships up to this term must end: the work is stopped, and then the lease is released. Each
    /// election resets this to 0, because a term may be smaller than the last one.
    pub resign_through_term: Term,
    /// How long this candidate waits before it requests a free lease, so that other candidates can win first.
    pub defer: Duration,
    /// The earlier process whose lease is to be released.
    pub dead_predecessor: Option<CrashedLeader>,
}

impl DesiredState {
    /// The state of a new candidate, which campaigns without delay.
    pub(crate) const INITIAL: Self =
        Self { campaign: true, resign_through_term: 0, defer: Duration::ZERO, dead_predecessor: None };
}

/// Why a process stays out of an election, although the candidate's owner may want to campaign. If several
/// causes apply, the first is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Absence {
    /// An operator has asked the process to resign.
    Requested,
    /// The process has resigned, because it could not write its status file.
    StatusFileLapsed,
}

impl Absence {
    /// The cause of a leadership that this absence ends.
    #[must_use]
    pub fn cause(self) -> Cause {
        match self {
            Self::Requested => Cause::Operator,
            Self::StatusFileLapsed => Cause::StatusFile,
        }
    }
}

/// The progress of a campaign or release, as the election's task reports it to the candidate's owner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct ElectionProgress {
    /// The latest leadership, until [it is released](Self::is_released).
    pub(crate) unreleased: Option<Term>,
    /// The latest leadership, until [its release has settled](Self::is_settled).
    pub(crate) unsettled: Option<Term>,
    /// Other clients hold so many voters that nobody can be elected until one of their leases ends.
    pub is_taken: bool,
    /// Other waiters are or were ahead of this candidate in the lock's queue.
    pub is_queued: bool,
    /// A try-lock should give up, because it would have to wait for recently started voters, or for the lease
    /// of a holder that may have crashed.
    pub try_lock_cannot_succeed: bool,
    /// The candidate is a lock that is still campaigning, or has given up and is finishing its last requests,
    /// such as storing how long it has waited.
    pub is_lock_attempt_running: bool,
    /// How a voter's election record conflicts with the configuration, while the conflict keeps this
    /// candidate from being elected.
    pub foreign: Option<ForeignRecord>,
    /// This candidate cannot be elected, and no majority agrees with its voter list. An operator has to
    /// intervene.
    pub lacks_usable_quorum: bool,
}

impl ElectionProgress {
    /// Whether this candidate's leadership of `term` is released at enough voters for another candidate to be
    /// elected, or has settled.
    #[must_use]
    pub fn is_released(&self, term: Term) -> bool {
        self.unreleased != Some(term) || self.is_settled(term)
    }

    /// Whether every voter has acknowledged the release of this candidate's `term` or has timed out, or the
    /// candidate was elected again.
    #[must_use]
    pub fn is_settled(&self, term: Term) -> bool {
        self.unsettled != Some(term)
    }
}

/// How an election's record at a voter differs from the configuration of this candidate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForeignRecord {
    /// The record was written for another voter list. Contains that list's generation and names.
    Voters(String),
    /// The record has another storage format. Contains the name of that format.
    Format(String),
    /// The record was written with another `trustServers` mode.
    Trust {
        /// The mode with which the record was written.
        theirs: quorate_proto::TrustServers,
        /// The mode that this candidate is configured with.
        ours: quorate_proto::TrustServers,
    },
}

/// Starts and stops a candidate's campaign, ends its leaderships, and reports its progress.
#[derive(Clone, Debug)]
pub struct CandidateControl {
    inbox: Inbox,
    progress: watch::Receiver<ElectionProgress>,
}

/// The counterpart of [`CandidateControl`], owned by the election's task.
pub(super) struct ControlReceiver {
    pub(super) inbox: InboxReader,
    pub(super) progress: watch::Sender<ElectionProgress>,
}

impl CandidateControl {
    /// Creates a control and its receiver. The candidate campaigns by default.
    pub(super) fn new() -> (Self, ControlReceiver) {
        let (inbox, reader) = Inbox::new();
        let (progress, progressed) = watch::channel(ElectionProgress::default());
        (Self { inbox, progress: progressed }, ControlReceiver { inbox: reader, progress })
    }

    pub(super) fn inbox(&self) -> Inbox {
        self.inbox.clone()
    }

    /// Makes the candidate start or resume campaigning.
    pub fn campaign(&self) {
        self.inbox.change_desired(|desired| desired.campaign = true);
    }

    /// Stops campaigning, and gives up a present attempt or leadership.
    pub fn stop_campaigning(&self, cause: Cause) {
        self.inbox.request_end(None, cause.into(), |desired| desired.campaign = false);
    }

    /// Ends the leadership of `term` if it is still running, and stops campaigning until [`Self::campaign`].
    pub fn end(&self, term: Term, cause: impl Into<EndCause>) {
        self.inbox.request_end(Some(term), cause.into(), |desired| {
            *desired = DesiredState {
                campaign: false,
                resign_through_term: desired.resign_through_term.max(term),
                ..*desired
            };
        });
    }

    /// Ends the leadership of `term` if it is still running, without changing whether the candidate
    /// campaigns.
    pub fn hand_over(&self, term: Term, cause: impl Into<EndCause>) {
        self.inbox.request_end(Some(term), cause.into(), |desired| {
            desired.resign_through_term = desired.resign_through_term.max(term);
        });
    }

    /// The cause that counts so far for the end of `term`. `None` if nobody has passed one.
    #[must_use]
    pub fn cause_of(&self, term: Term) -> Option<Cause> {
        self.inbox.cause_of(term)
    }

    /// Like [`Self::cause_of`], for the present or the last leadership.
    #[must_use]
    pub fn latest_cause(&self) -> Option<Cause> {
        self.inbox.latest_cause()
    }

    /// Keeps the candidate out of the election like [`Self::stop_campaigning`], whatever its owner asks for.
    /// `None` ends that.
    pub fn set_absence(&self, absence: Option<Absence>) {
        self.inbox.set_absence(absence);
    }

    /// What [`Self::set_absence`] has set.
    #[must_use]
    pub fn absence(&self) -> Option<Absence> {
        self.inbox.absence()
    }

    /// Releases the lease of an earlier process. That process and all its work must be dead, and must have
    /// promised nothing.
    pub fn release_dead_predecessor(&self, crashed: CrashedLeader) {
        self.inbox.change_desired(|desired| desired.dead_predecessor = Some(crashed));
    }

    /// Sets how long the candidate waits before it requests a free lease, so that other candidates can win
    /// first. With [`Duration::MAX`] it waits indefinitely.
    pub fn defer(&self, by: Duration) {
        if self.inbox.desired().defer != by {
            self.inbox.change_desired(|desired| desired.defer = by);
        }
    }

    /// Like [`Self::defer`], but does not wake the election's task. A leader needs the value only after its
    /// leadership ends, and a process that joins a set changes the value for thousands of elections.
    pub fn defer_after_leadership(&self, by: Duration) {
        self.inbox.set_defer_without_wake(by);
    }

    /// Whether the candidate is currently asked to campaign.
    #[must_use]
    pub fn is_campaigning(&self) -> bool {
        self.inbox.desired().campaign
    }

    /// Whether the application runs campaigns with a timeout back to back. Such a candidate also counts as a
    /// standby between two campaigns.
    #[must_use]
    pub fn repeats_campaigns(&self) -> bool {
        self.inbox.repeats_campaigns()
    }

    /// Sets the flag that [`Self::repeats_campaigns`] returns.
    pub fn set_repeats_campaigns(&self, repeats: bool) {
        self.inbox.set_repeats_campaigns(repeats);
    }

    /// Records that the work of a lock has stopped, so that its release follows at once.
    pub fn expect_release(&self) {
        self.inbox.expect_release();
    }

    /// A control for tests of a leader of `term`, which is not connected to an election's task.
    #[cfg(any(test, feature = "test-support"))]
    #[must_use]
    pub fn detached(term: Term) -> Self {
        let (control, _) = Self::new();
        control.inbox.begin_term(term);
        control
    }

    /// Subscribes to the election's progress. The channel closes when the election's task ends.
    #[must_use]
    pub fn progress(&self) -> watch::Receiver<ElectionProgress> {
        self.progress.clone()
    }
}
