//! Deliberate bugs for tests. Each switches off one rule of the protocol, to check that some test notices.
//!
//! Without the feature `planted-bugs` nothing can be switched off, and every check here is a constant.

macro_rules! bugs {
    ($(#[doc = $words:literal] $bug:ident,)*) => {
        /// A bug that a test can plant by disabling one rule of the protocol. Each variant describes the faulty
        /// behaviour, not the intended one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Bug {
            $(#[doc = $words] $bug,)*
        }

        impl Bug {
            /// All bugs, each with its description.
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
    /// A response to a request of an earlier attempt is accepted.
    StaleReplyAccepted,
    /// A quorum of ⌊N/2⌋.
    QuorumOfHalf,
    /// A repeated grant is acknowledged without renewing, and counted as a renewal.
    RepeatedGrantNotRenewed,
    /// A grant starts the version again.
    VersionReset,
    /// Leading right after the grants.
    NoVerify,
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
    /// Adopting a voter with a later term at once.
    AdoptOverLaterTerm,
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
    /// A handover does not wait for the time that a verification has promised.
    ReleaseWithinPromise,
    /// A leader that steps down forgets what a verification has promised.
    PromiseEndsWithLeadership,
    /// A leader that is stopping promises more time.
    PromiseWhileStopping,
    /// A stored ballot survives a promise, so a restarted process releases within the promised time.
    StoredBallotSurvivesPromise,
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
    /// A name that is expected to be free is granted although it has had the suggested term.
    FreeTermNotCompared,
    /// A name that is expected to be free is granted with a term below the suggested one.
    FreeTermCut,
    /// Two candidates count the same time of a memory.
    WaitingCountedTwice,
    /// Time that may have begun before a version was stored counts for clearing up.
    StoredVersionCountedAtOnce,
    /// No marks: time passes only while a candidate watches.
    NoMarks,
    /// The mark of another host counts.
    MarkOfAnyClock,
    /// The mark of another version counts.
    MarkOfAnyVersion,
    /// A request leaves a mark on a memory that its caller had not seen.
    MarkBeforeSeen,
    /// A late renewal moves the holder's mark back.
    HolderMarkFalls,
    /// A mark counts for more than the server's clock has advanced.
    MarkWithoutServerTime,
    /// The marks of 16 hosts that never come back leave no place for another.
    NoPlaceForAMark,
    /// A name that is refused because of its group gets no record of its own.
    NoPin,
    /// The release of a failed attempt removes a pin.
    PinRemovedByRelease,
    /// A name gets a released record in a memory that is too young.
    PinInYoungMemory,
    /// A suggested term is not cut down to the server's clock.
    SuggestionNotCut,
    /// Attempts do not pause when their terms are ahead of the clock.
    NoPauseAhead,
    /// A voter checks its age against the caller's ttl alone.
    LostTtlNotChecked,
    /// Ttls that were granted after the floor make others wait.
    LaterTtlsWaitedFor,
    /// An assumed ttl is forgotten while a leader may still rely on it.
    AssumedTtlForgottenEarly,
    /// The ttls of holders are forgotten with the assumed one.
    HeldTtlForgotten,
    /// The uptime of a server counts although it has been used.
    UsedServerTrusted,
    /// The uptime counts although not all voters are unused.
    SomeUnusedTrusted,
    /// One witness names the primary, as for an ordinary client of Sentinel.
    OneWitnessIsEnough,
    /// Witnesses count although a higher epoch was seen.
    ForgetsWitnessEpoch,
    /// Sentinels behind one address count as one.
    NoSentinelDiscovery,
    /// A Sentinel speaks for peers from which it does not hear.
    SilentSentinelVouched,
    /// A Sentinel that has lost its file lowers the number of Sentinels at once.
    ForgetsSentinelCount,
    /// Discovered Sentinels outvote the one at the configured address.
    ConfiguredSentinelOutvoted,
    /// A reset although a voter shows another list of voters.
    ResetNextToOddVoter,
    /// A holder at a voter with another list of voters is ignored.
    OddHolderIgnored,
    /// One voter with another list of voters makes a candidate inert.
    OneOddVoterStopsAll,
    /// A voter keeps a wrong name for good.
    WrongNameKept,
    /// A voter takes another name although it is polled under its own.
    PolledVoterRenamed,
    /// A voter takes another name although a lease may still run there.
    HeldVoterRenamed,
    /// A voter keeps its floor, age and records under another name.
    RenamedWithItsData,
    /// A voter counts as none for good, because a dead one has once shown the same server.
    SilentDuplicateKept,
    /// A lock waits as long as an election before it takes voters for unreadable.
    LockWaitsForUnreadable,
    /// A client counts its lease from the agent's response, not from before its request.
    LeaseFromResponse,
    /// An agent extends a lease whose promised end has passed.
    LeaseRevived,
    /// An agent releases as soon as it says stop.
    LeaseReleasedAtStop,
    /// An agent forgets what it has promised when the leadership is lost.
    LeasePromiseTakenBack,
    /// An agent promises more than its claim.
    LeaseBeyondClaim,
    /// An agent keeps the lease of a silent client.
    LeaseWithoutClient,
    /// While both lists of voters decide, a majority of the former one is enough.
    FormerMajorityOnly,
    /// While both lists of voters decide, a majority of the present one is enough.
    PresentMajorityOnly,
    /// While both lists of voters decide, a floor is read from the former one alone.
    ReseedFromFormerOnly,
    /// An attempt goes on under a later list of voters.
    AttemptOutlivesList,
    /// A voter takes the caller's list of voters although its own has a higher number.
    LaterListMovedBack,
    /// A voter takes the caller's list of voters although its own belongs to another change.
    AnyListMoved,
    /// A candidate with both lists resets former voters before the present ones have responded.
    ResetWithoutPresentVoters,
    /// A change of voters marks majorities, and not all.
    MajorityMarked,
    /// A change of voters reads one that has no floor.
    MarkedWithoutFloor,
    /// A change of voters raises the floor of a memory that it has not read.
    AnyInstanceRaised,
    /// A change of voters raises no floors.
    FloorsNotRaised,
    /// A name that has a record is granted with a term below the floor.
    RecordHidesFloor,
    /// A change of voters does not wait for leases of the former list.
    NoWaitForFormerLeases,
    /// A change of voters leaves no mark at a voter that has no list yet.
    UnusedVoterNotMarked,
    /// A candidate that knows the former list by a higher number takes the mark of a change from a voter.
    VoterGoesBackToFormer,
    /// A leader goes on leading if it follows from a change back to the former list.
    LeaderGoesBackToFormer,
    /// Before a change of voters, a candidate with both lists leads by the former one alone.
    FormerListAloneAtFirst,
    /// A candidate with both lists reseeds a voter before the present ones have responded.
    ReseedWithoutPresentVoters,
    /// A candidate with both lists gives no floor while one present voter is silent.
    FloorNeedsAllPresentVoters,
    /// A new voter gets the age of the former ones although a present voter has not answered.
    AgeWithoutAllPresentVoters,
    /// A new voter never gets the age of the former ones.
    NoAgeForNewVoters,
    /// The ttl that the operator of a change states also replaces a longer one that a voter has stored.
    MaxTtlCapsStoredTtl,
    /// A leader recovers its lease although it has several voters.
    RecoveryWithSeveralVoters,
    /// A leader recovers its lease at a trusted server.
    RecoveryAtTrustedServer,
    /// A leader recovers its lease although it is to halt after a loss of data.
    RecoveryDespiteHalt,
    /// A leader recovers its lease at another server that was already running.
    RecoveryAtAnotherServer,
    /// A leader recovers its lease although its clock and the voter's have disagreed.
    RecoveryWithoutClockCheck,
    /// A leader recovers its lease after an outage of half its TTL.
    RecoveryAfterLongOutage,
    /// A leader recovers its lease although the new memory has granted the name.
    RecoveryOverGrant,
    /// A leader waits for the recovery of its lease for longer than a voter timeout.
    RecoveryWithoutDeadline,
}

/// The protocol rule that a test has disabled, if any. A product build cannot disable a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Mutation {
    #[cfg(any(test, feature = "planted-bugs"))]
    bug: Option<Bug>,
}

impl Mutation {
    /// Keeps every rule of the protocol enabled.
    #[must_use]
    pub const fn none() -> Self {
        Self {
            #[cfg(any(test, feature = "planted-bugs"))]
            bug: None,
        }
    }

    /// Disables the one rule that `bug` stands for.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub const fn bug(bug: Bug) -> Self {
        Self { bug: Some(bug) }
    }

    /// Plants the bug called `name`, unless this mutation already has a bug. `make mutants` plants a bug in
    /// all tests this way.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub fn or_bug_named(self, name: Option<&str>) -> Self {
        let named = Bug::ALL.iter().map(|(bug, _)| *bug).find(|bug| name == Some(&format!("{bug:?}")));
        Self { bug: self.bug.or(named) }
    }

    /// Whether `bug` is planted.
    #[cfg(any(test, feature = "planted-bugs"))]
    #[must_use]
    pub fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Whether the bug is planted: always `false` without the feature `planted-bugs`.
    #[cfg(not(any(test, feature = "planted-bugs")))]
    #[must_use]
    pub const fn has(self, _: Bug) -> bool {
        false
    }
}
