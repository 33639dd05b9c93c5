//! The safety rules that a test may switch off, one at a time, to see which test notices.
//!
//! Without the feature `planted-bugs` nothing can be switched off, and every check here is a constant.

macro_rules! bugs {
    ($(#[doc = $words:literal] $bug:ident,)*) => {
        /// One rule of the protocol left out.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Bug {
            $(#[doc = $words] $bug,)*
        }

        impl Bug {
            /// All of them, each with what is left out.
            pub const ALL: &[(Self, &str)] = &[$((Self::$bug, $words),)*];
        }
    };
}

bugs! {
    /// Validity counted from when the response arrived, not from before the request was sent.
    ValidityFromReply,
    /// No margin for clocks that run at different rates.
    NoRateMargin,
    /// One ballot for all attempts of a candidate.
    BallotReused,
    /// A release deletes the lease key without comparing.
    BlindDelete,
    /// Leadership kept as a flag that only an event takes away.
    LeadershipIsAFlag,
    /// An answer to a question of an earlier attempt is accepted.
    StaleReplyAccepted,
    /// A quorum of ⌊N/2⌋.
    QuorumOfHalf,
    /// A repeated grant is acknowledged without renewing, and counted as a renewal.
    RepeatedGrantNotRenewed,
    /// A grant starts the version again.
    VersionReset,
    /// Leading right after the grants.
    NoVerify,
    /// No verification of a term that only one voter had stored before.
    StoredAtOneVoter,
    /// No verification of a term that a voter stored after the attempt began.
    StoredTooLate,
    /// No verification of a stored term although a grant was sent later.
    LaterGrantUnverified,
    /// No verification of a stored term at voters that did not know the ttl.
    StoredTermWithoutTtl,
    /// A stored term is suggested however far it is behind the clock.
    StoredTermTooOld,
    /// Observing with this candidate's ttl instead of the record's.
    OwnTtlObserved,
    /// T without the ttl hints of records.
    LongestTtlWithoutHints,
    /// T without what was seen earlier.
    LongestTtlWithoutMemory,
    /// A voter that lost its data hears nothing of the ttls that the others know.
    LongestTtlNotPassedOn,
    /// Nobody has an unknown ttl, although too few voters can be read.
    UnreadableTtlIgnored,
    /// The ledger ignores when a voter was taken.
    LedgerWithoutTaken,
    /// A late reply to an older poll is accepted.
    OldPollAccepted,
    /// A reseed accepts reads that began before the amnesia was seen.
    EarlyReseedReads,
    /// A free name is taken without waiting.
    NoQuarantine,
    /// Adopting without fresh confirms.
    AdoptWithoutConfirms,
    /// A floor above the terms of one election only.
    FloorOfOneElection,
    /// The same instance after each amnesia.
    InstanceRepeated,
    /// The double collect counts polls that were not answered.
    UnansweredPollCollected,
    /// No reset while members are unreadable.
    NoUnreadableReset,
    /// That reset without waiting.
    UnreadableResetAtOnce,
    /// A voter's life known by its process only, not by its history of writes.
    RunWithoutReplid,
    /// A replica votes.
    RoleIgnored,
    /// Amnesia forgets whose record it is.
    ElectorateDropped,
    /// A foreign lease key is overwritten.
    ForeignOverwritten,
    /// The lease is released before the work has stopped.
    ReleaseBeforeStop,
    /// A holder was watched for as long as any holder before it, by earlier candidates of the process.
    AnyHolderRecalled,
    /// A grant compares the life of a memory, and not the version.
    VersionNotCompared,
    /// A grant that relies on a release takes a record that is still held.
    ReleaseNotChecked,
    /// A candidate suggests terms without regard to the clock.
    TermWithoutClock,
    /// A released record is removed from a memory that is younger than its ttl.
    RemovedTooEarly,
    /// The version of a removed record is forgotten.
    RemovedVersionForgotten,
    /// The term of a removed record is forgotten.
    RemovedTermForgotten,
    /// A term that was stored before the floor was given is forgotten.
    TermBeforeFloorForgotten,
    /// The ttl of a removed record is forgotten.
    RemovedTtlForgotten,
    /// A record is cleared up although its holder has renewed.
    ClearedUpUnseen,
    /// A record is cleared up before its holder's lease is over.
    ClearedUpTooSoon,
    /// A name that is expected to be free is granted although somebody holds it.
    HeldNameTakenAsFree,
    /// Two candidates count the same time of a memory.
    WaitingCountedTwice,
    /// A record of format 1 is ignored.
    OldRecordIgnored,
    /// A record of format 1 leaves no note in the memory.
    OldRecordNotNoted,
    /// The note of a record of format 1 keeps its version.
    NoteNotRenewed,
    /// A name is free although another voter has a record of format 1.
    LostOldRecordIsFree,
    /// Where a program of format 1 finds none of its records, the one that it begins is left as it is.
    OldRecordNotConverted,
}

/// Which rule is left out: none, in a product build.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Mutation {
    #[cfg(any(test, feature = "planted-bugs"))]
    bug: Option<Bug>,
    #[cfg(any(test, feature = "planted-bugs"))]
    is_format_1: bool,
}

impl Mutation {
    /// Every rule in force.
    #[must_use]
    pub const fn none() -> Self {
        Self {
            #[cfg(any(test, feature = "planted-bugs"))]
            bug: None,
            #[cfg(any(test, feature = "planted-bugs"))]
            is_format_1: false,
        }
    }

    /// One rule left out.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub const fn bug(bug: Bug) -> Self {
        Self { bug: Some(bug), is_format_1: false }
    }

    /// The same, in a candidate that behaves as the program released as commit 1723ee8.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub const fn in_format_1(self) -> Self {
        Self { is_format_1: true, ..self }
    }

    /// Whether this is a candidate of format 1.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub const fn is_format_1(self) -> bool {
        self.is_format_1
    }

    /// Whether this is a candidate of format 1: never.
    #[cfg(not(any(test, feature = "planted-bugs")))]
    #[must_use]
    #[expect(clippy::unused_self, reason = "same shape as in a test build")]
    pub(crate) const fn is_format_1(self) -> bool {
        false
    }

    /// Whether this rule is left out.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub(crate) fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Whether this rule is left out: never.
    #[cfg(not(any(test, feature = "planted-bugs")))]
    #[must_use]
    #[expect(clippy::unused_self, reason = "same shape as in a test build")]
    pub(crate) const fn has(self, _: Bug) -> bool {
        false
    }
}
