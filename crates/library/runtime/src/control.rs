//! Lets the owner of a candidate say whether it should lead, and see how far the election has followed.
//!
//! The desired state is a value, not a message. So it can be set without waiting, also in a `drop`, and the election's
//! task acts on the latest one.

use std::time::Duration;

use quorate_proto::Term;
use tokio::sync::watch;

use super::inbox::{Inbox, InboxReader};

/// What the owner of a candidate wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DesiredState {
    /// Whether to campaign.
    pub campaign: bool,
    /// Leaderships up to this term must end: the work is stopped, and then the lease is released.
    pub over: Term,
    /// How long this candidate leaves a free election to others before it asks for the lease.
    pub defer: Duration,
}

impl DesiredState {
    /// A candidate campaigns until told otherwise.
    pub(crate) const INITIAL: Self = Self { campaign: true, over: 0, defer: Duration::ZERO };
}

/// How far the election has followed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct ElectionProgress {
    /// The latest leadership that is released at enough voters for another candidate to be elected.
    pub released: Term,
    /// The latest leadership whose release has ended at every voter, by an acknowledgement or a timeout.
    pub settled: Term,
    /// Others hold so many voters that nobody can be elected before one of these leases ends.
    pub is_taken: bool,
    /// Others are or were ahead of this lock in its queue.
    pub is_queued: bool,
    /// A single try need not go on: young voters, or a holder that may have crashed, have to be waited for.
    pub cannot_succeed: bool,
    /// A lock campaigns, or has given up and waits for the voters to take its marks.
    pub is_trying: bool,
    /// The data of another configuration, for as long as it makes this candidate inert.
    pub foreign: Option<ForeignRecord>,
    /// This candidate is inert, and no majority shows its list of voters: a person has to act.
    pub is_outvoted: bool,
}

/// How a record differs from the configuration of this candidate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForeignRecord {
    /// Its electorate: the generation and the names.
    Voters(String),
    /// Its format.
    Format(String),
    /// Its mode of `trustServers`.
    Trust {
        /// The mode that wrote it.
        theirs: quorate_proto::TrustServers,
        /// This candidate's.
        ours: quorate_proto::TrustServers,
    },
}

/// The owner's side.
#[derive(Clone, Debug)]
pub struct CandidateControl {
    inbox: Inbox,
    progress: watch::Receiver<ElectionProgress>,
}

/// The side of the election's task.
pub(super) struct ControlReceiver {
    pub(super) inbox: InboxReader,
    pub(super) progress: watch::Sender<ElectionProgress>,
}

impl CandidateControl {
    /// Both sides. The candidate campaigns until told otherwise.
    pub(super) fn new() -> (Self, ControlReceiver) {
        let (inbox, reader) = Inbox::new();
        let (progress, progressed) = watch::channel(ElectionProgress::default());
        (Self { inbox, progress: progressed }, ControlReceiver { inbox: reader, progress })
    }

    pub(super) fn inbox(&self) -> Inbox {
        self.inbox.clone()
    }

    /// Campaigns from now on.
    pub fn campaign(&self) {
        self.inbox.change_desired(|desired| desired.campaign = true);
    }

    /// Stops campaigning, and gives up a present attempt or leadership.
    pub fn stop_campaigning(&self) {
        self.inbox.change_desired(|desired| desired.campaign = false);
    }

    /// Ends the leadership of this term, if there still is one, and does not campaign until told to.
    pub fn end(&self, term: Term) {
        self.inbox.change_desired(|desired| {
            *desired = DesiredState { campaign: false, over: desired.over.max(term), ..*desired };
        });
    }

    /// Ends the leadership of this term, if there still is one, and goes on campaigning as before.
    pub fn hand_over(&self, term: Term) {
        self.inbox.change_desired(|desired| desired.over = desired.over.max(term));
    }

    /// Sets how long to leave a free election to others before asking for the lease; [`Duration::MAX`]: for ever.
    pub fn defer(&self, by: Duration) {
        if self.inbox.desired().defer != by {
            self.inbox.change_desired(|desired| desired.defer = by);
        }
    }

    /// The same for a leader, which need not wake for it. A new member of a set changes the deferral of thousands.
    pub fn defer_after_leadership(&self, by: Duration) {
        self.inbox.defer_quietly(by);
    }

    /// Whether the owner wants it to lead.
    #[must_use]
    pub fn is_campaigning(&self) -> bool {
        self.inbox.desired().campaign
    }

    /// Whether the owner campaigns with limited waits, one right after the other.
    #[must_use]
    pub fn repeats_campaigns(&self) -> bool {
        self.inbox.repeats_campaigns()
    }

    /// See [`Self::repeats_campaigns`].
    pub fn set_repeats_campaigns(&self, repeats: bool) {
        self.inbox.set_repeats_campaigns(repeats);
    }

    /// One that no task follows.
    #[cfg(any(test, feature = "test-support"))]
    #[must_use]
    pub fn detached() -> Self {
        Self::new().0
    }

    /// Notifies about progress. An error means that the election's task has ended.
    #[must_use]
    pub fn progress(&self) -> watch::Receiver<ElectionProgress> {
        self.progress.clone()
    }
}
