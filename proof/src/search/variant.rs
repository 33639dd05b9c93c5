//! Rules that a search can leave out, and the formats of the programs in an election.

use super::Bounds;

/// Which format a program writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The program of commit 1723ee8.
    One,
    /// This one.
    Two,
}

impl Format {
    /// Both.
    pub const BOTH: [Self; 2] = [Self::One, Self::Two];
}

/// Which rule is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    /// None.
    Whole,
    /// Leading right after the grants, or the raise.
    NoVerify,
    /// No verification if only one voter of W had stored the term before.
    StoredAtOneVoter,
    /// No verification if a voter of W stored the term only after the attempt began.
    StoredTooLate,
    /// No verification of a stored term although a grant was sent later.
    LaterGrantUnverified,
    /// A reseed takes reads that began before the amnesia was seen.
    EarlyReseedReads,
    /// A name is taken at a voter that lost its data without waiting.
    NoQuarantine,
    /// Granting without having watched for O.
    NoWatch,
    /// A quorum of one.
    QuorumOfHalf,
    /// A name is free although another voter has a record of format 1.
    LostOldRecordIsFree,
    /// Terms without regard to the clock, next to programs of format 1.
    TermWithoutClock,
}

impl Variant {
    /// Those in which the search must find a broken promise.
    pub const BROKEN: [Self; 10] = [
        Self::NoVerify,
        Self::StoredAtOneVoter,
        Self::StoredTooLate,
        Self::LaterGrantUnverified,
        Self::EarlyReseedReads,
        Self::NoQuarantine,
        Self::NoWatch,
        Self::QuorumOfHalf,
        Self::LostOldRecordIsFree,
        Self::TermWithoutClock,
    ];

    /// In words.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Whole => "all rules",
            Self::NoVerify => "no verify",
            Self::StoredAtOneVoter => "no verify of a term that only one voter had stored",
            Self::StoredTooLate => "no verify of a term that was stored after the attempt began",
            Self::LaterGrantUnverified => "no verify of a stored term after a later grant",
            Self::EarlyReseedReads => "reseed reads begun too early",
            Self::NoQuarantine => "a free name taken without waiting",
            Self::NoWatch => "granting without watching for O",
            Self::QuorumOfHalf => "a quorum of one of three",
            Self::LostOldRecordIsFree => "a lost record of format 1 taken for a free name",
            Self::TermWithoutClock => "terms without the clock, next to a program of format 1",
        }
    }

    /// Bounds that are large enough to show what the missing rule is for, and no larger.
    #[must_use]
    pub fn bounds(self) -> Bounds {
        let two = Bounds { most_states: 20_000_000, ..Bounds::WHOLE };
        match self {
            Self::Whole => two,
            Self::NoWatch | Self::QuorumOfHalf => Bounds { amnesias: 0, heals: false, ..two },
            Self::NoVerify | Self::EarlyReseedReads | Self::NoQuarantine => {
                Bounds { amnesias: 1, heals: false, ..two }
            }
            Self::StoredAtOneVoter => Bounds { amnesias: 1, heals: false, other_terms: 1, ..two },
            Self::LaterGrantUnverified => Bounds { amnesias: 0, other_terms: 1, ..two },
            Self::StoredTooLate => Bounds { amnesias: 1, other_terms: 1, ..two },
            Self::LostOldRecordIsFree | Self::TermWithoutClock => {
                Bounds { amnesias: 1, heals: false, programs: [Format::One, Format::Two], ..two }
            }
        }
    }
}
