//! Rules that a search can leave out.

use quorate_proto::{Bug, Mutation};

use super::{Bounds, Ttl};
use crate::invariants::Invariant;

/// Which rule is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    /// None.
    Whole,
    /// Leading right after the grants, or the raise.
    NoVerify,
    /// The same, if terms were in order for another reason. Nothing then shows that a majority knew the
    /// leader's ttl at one instant.
    TtlNotVerified,
    /// A reseed takes reads that began before the amnesia was seen.
    EarlyReseedReads,
    /// A reseed passes on the floor, and not the longest ttl.
    LongestTtlNotPassedOn,
    /// A voter that lost its data grants a name at once.
    NoQuarantine,
    /// A voter checks its age against the caller's ttl alone.
    LostTtlNotChecked,
    /// A refused request leaves a released record in a memory that is too young.
    PinInYoungMemory,
    /// Granting without having watched for O.
    NoWatch,
    /// Watching for O of the candidate's ttl instead of the record's.
    OwnTtlObserved,
    /// A grant that relies on a release takes a record that is still held.
    ReleaseNotChecked,
    /// A quorum of one.
    QuorumOfHalf,
    /// *Free* takes a record that is held.
    HeldNameTakenAsFree,
    /// *Free* takes any released name, whatever its term is.
    FreeTermNotCompared,
    /// *Free* accepts a suggestion that it has to cut.
    FreeTermCut,
    /// An attempt asks some voters as *free*, and others after a poll.
    ReasonsMixed,
}

impl Variant {
    /// Those in which the search must find a broken promise.
    pub const BROKEN: [Self; 15] = [
        Self::NoVerify,
        Self::TtlNotVerified,
        Self::EarlyReseedReads,
        Self::LongestTtlNotPassedOn,
        Self::NoQuarantine,
        Self::LostTtlNotChecked,
        Self::PinInYoungMemory,
        Self::NoWatch,
        Self::OwnTtlObserved,
        Self::ReleaseNotChecked,
        Self::QuorumOfHalf,
        Self::HeldNameTakenAsFree,
        Self::FreeTermNotCompared,
        Self::FreeTermCut,
        Self::ReasonsMixed,
    ];

    /// In words.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Whole => "all rules",
            Self::NoVerify => "no verify",
            Self::TtlNotVerified => "no verify, even if terms are in order without it",
            Self::EarlyReseedReads => "reseed reads begun too early",
            Self::LongestTtlNotPassedOn => "a floor without the longest ttl",
            Self::NoQuarantine => "a free name granted without waiting",
            Self::LostTtlNotChecked => "a free name granted after O of the caller's ttl",
            Self::PinInYoungMemory => "a pin in a young memory",
            Self::NoWatch => "granting without watching for O",
            Self::OwnTtlObserved => "watching for O of the candidate's ttl",
            Self::ReleaseNotChecked => "a notified release that the voter does not check",
            Self::QuorumOfHalf => "a quorum of one of three",
            Self::HeldNameTakenAsFree => "a held name granted as free",
            Self::FreeTermNotCompared => "any released name granted as free",
            Self::FreeTermCut => "a cut suggestion granted as free",
            Self::ReasonsMixed => "grants with and without a poll in one attempt",
        }
    }

    /// Bounds that are large enough to show what the missing rule is for, and no larger.
    #[must_use]
    pub fn bounds(self) -> Bounds {
        let min = Bounds {
            single_voter: false,
            ttls: [Ttl::Short; 2],
            amnesias: 0,
            heals: false,
            notifications: false,
            free: false,
            max_states: 20_000_000,
        };
        let ttls = [Ttl::Long, Ttl::Short];
        match self {
            Self::Whole | Self::NoWatch | Self::QuorumOfHalf => min,
            Self::NoVerify | Self::EarlyReseedReads | Self::NoQuarantine | Self::PinInYoungMemory => {
                Bounds { amnesias: 1, ..min }
            }
            Self::TtlNotVerified | Self::LongestTtlNotPassedOn | Self::LostTtlNotChecked => {
                Bounds { ttls, amnesias: 1, ..min }
            }
            Self::OwnTtlObserved => Bounds { ttls, ..min },
            Self::ReleaseNotChecked => Bounds { notifications: true, ..min },
            Self::HeldNameTakenAsFree | Self::FreeTermNotCompared | Self::FreeTermCut => {
                Bounds { single_voter: true, free: true, ..min }
            }
            Self::ReasonsMixed => Bounds { free: true, ..min },
        }
    }

    /// The promise that the missing rule is for. `None`: no rule is missing.
    #[must_use]
    pub fn promise(self) -> Option<Invariant> {
        match self {
            Self::Whole => None,
            Self::NoVerify | Self::EarlyReseedReads | Self::QuorumOfHalf => Some(Invariant::Order),
            Self::FreeTermNotCompared | Self::FreeTermCut | Self::ReasonsMixed => Some(Invariant::NoZombie),
            _ => Some(Invariant::Exclusion),
        }
    }

    /// Whether a search checks this promise: with all rules it checks all.
    pub(super) fn checks(self, promise: Invariant) -> bool {
        self.promise().is_none_or(|own| own == promise)
    }

    /// The bug in the product's model of a voter, if the rule is the voter's.
    pub(super) fn planted(self) -> Mutation {
        match self {
            Self::NoQuarantine => Mutation::bug(Bug::NoQuarantine),
            Self::LostTtlNotChecked => Mutation::bug(Bug::LostTtlNotChecked),
            Self::PinInYoungMemory => Mutation::bug(Bug::PinInYoungMemory),
            Self::ReleaseNotChecked => Mutation::bug(Bug::ReleaseNotChecked),
            Self::HeldNameTakenAsFree => Mutation::bug(Bug::HeldNameTakenAsFree),
            Self::FreeTermNotCompared => Mutation::bug(Bug::FreeTermNotCompared),
            Self::FreeTermCut => Mutation::bug(Bug::FreeTermCut),
            _ => Mutation::none(),
        }
    }
}
