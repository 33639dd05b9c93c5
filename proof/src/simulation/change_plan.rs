//! The changes of voters that are simulated, and how far each has come.

use quorate_proto::{ListVersion, VoterSet};

use crate::configuration::Configuration;
use crate::rng::Rng;

/// A change of the list of voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// One voter is replaced by another.
    OneToOther,
    /// Two voters join one.
    OneToThree,
    /// Two of three voters leave.
    ThreeToOne,
    /// Two voters join three.
    ThreeToFive,
    /// Two of five voters leave.
    FiveToThree,
    /// All three voters are replaced.
    ThreeOthers,
    /// One of three is replaced with `--gone`, although it may still run.
    Gone,
    /// Two operators make different changes at once.
    Rivals,
}

impl ChangeKind {
    /// All of them.
    pub const ALL: [Self; 8] = [
        Self::OneToOther,
        Self::OneToThree,
        Self::ThreeToOne,
        Self::ThreeToFive,
        Self::FiveToThree,
        Self::ThreeOthers,
        Self::Gone,
        Self::Rivals,
    ];

    /// How many servers it takes.
    #[must_use]
    pub fn servers(self) -> usize {
        match self {
            Self::OneToOther => 2,
            Self::OneToThree | Self::ThreeToOne => 3,
            Self::Gone => 4,
            Self::ThreeToFive | Self::FiveToThree | Self::Rivals => 5,
            Self::ThreeOthers => 6,
        }
    }

    /// Its changes: the first, and then that of the rival, or sometimes the way back.
    pub(super) fn plans(self, rng: &mut Rng) -> Vec<ChangePlan> {
        let (former, present): (&[usize], &[usize]) = match self {
            Self::OneToOther => (&[0], &[1]),
            Self::OneToThree => (&[0], &[0, 1, 2]),
            Self::ThreeToOne => (&[0, 1, 2], &[2]),
            Self::ThreeToFive => (&[0, 1, 2], &[0, 1, 2, 3, 4]),
            Self::FiveToThree => (&[0, 1, 2, 3, 4], &[0, 2, 4]),
            Self::ThreeOthers => (&[0, 1, 2], &[3, 4, 5]),
            Self::Gone | Self::Rivals => (&[0, 1, 2], &[0, 1, 3]),
        };
        let first = ChangePlan::random(rng, former, present);
        match self {
            Self::Gone => vec![ChangePlan { gone: [2].into_iter().collect(), ..first }],
            Self::Rivals => vec![first, ChangePlan::random(rng, former, &[4])],
            _ if rng.happens(400) => {
                vec![first, ChangePlan { number: 4, ..ChangePlan::random(rng, present, former) }]
            }
            _ => vec![first],
        }
    }
}

/// The furthest step that any run of a command has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    NotMarked,
    /// All voters have shown the mark.
    Marked,
    /// All have had it at one instant, and their floors are raised.
    Raised,
    Done,
}

/// One change.
#[derive(Clone, Copy, Debug)]
pub(super) struct ChangePlan {
    pub(super) lists: Configuration,
    pub(super) gone: VoterSet,
    /// That of its middle value.
    pub(super) number: u32,
    /// A present voter that keeps the mark: candidates with both lists are misled if all of them lose it.
    pub(super) keeper: usize,
    pub(super) progress: Progress,
}

impl ChangePlan {
    fn random(rng: &mut Rng, former: &[usize], present: &[usize]) -> Self {
        let set = |servers: &[usize]| servers.iter().copied().collect();
        Self {
            lists: Configuration { former: set(former), present: set(present) },
            gone: VoterSet::EMPTY,
            number: 2,
            keeper: present[rng.index(present.len())],
            progress: Progress::NotMarked,
        }
    }

    /// Whether a voter with this `:voters` shows that the change has begun. `text` is that of both lists.
    pub(super) fn is_mark(&self, value: Option<&str>, text: &str) -> bool {
        let Some((value, (number, _))) = value.zip(value.and_then(ListVersion::split)) else { return false };
        number > self.number + 1 || number >= self.number && ListVersion::parse(value, text).is_some()
    }
}
