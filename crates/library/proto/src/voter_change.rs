//! The state machine of `quorate change-voters`: rules C5 to C7 of protocol.md §11.
//!
//! A change works in rounds. Send all of [`VoterChange::requests`], wait until each has a response or has
//! failed, and pass the responses to [`VoterChange::on_round`]. Nothing is written before
//! [`VoterChange::begin`]. A run may stop at any point: the next run reads from the voters where to resume.
//! Candidates, not this state machine, initialise the new voters.

use std::time::Duration;

use super::MAX_TTL;
use super::event::{Randomness, VoterIndex};
use super::identity::Instance;
use super::list_version::{ListStage, ListVersion};
use super::planted::{Bug, Mutation};
use super::record::{Observation, Operation, Term, VoterRequest, VoterResponse};
use super::time::Moment;
use super::timing::observer_wait;
use super::voter_list::VoterList;
use super::voter_set::VoterSet;

/// The fixed settings of a change of voters.
#[derive(Clone, Copy, Debug)]
pub struct ChangeSettings {
    /// The former and the present list of voters.
    pub voters: VoterList,
    /// The dead voters that the change skips. They must be a minority of the former list, and not in the
    /// present list.
    pub gone: VoterSet,
    /// The former voter to which the change is written first, so that only one of two competing changes
    /// begins. It is the first voter by name that is not in `gone`.
    pub first: VoterIndex,
    /// The TTL of the configuration.
    pub ttl: Duration,
    /// The longest TTL in use, as stated by the operator. This value replaces only the maximum TTL, which an
    /// epoch reset assumes if voters are unreachable.
    pub max_ttl: Option<Duration>,
    /// The safety rule that a test disables, if any.
    pub planted: Mutation,
}

/// The current step of a change of voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeStep {
    /// The change only reads the voters, until [`VoterChange::begin`] is called.
    Looking,
    /// The change writes the former and the present list of voters to the first voter, which excludes
    /// competing changes.
    MarkingFirst,
    /// The change writes the former and the present list to all voters, and reads their terms
    /// (protocol.md §11, rule C5).
    Marking,
    /// The change raises each voter's lower bound for new terms to the highest term read (protocol.md §11,
    /// rule C6).
    Raising,
    /// The change waits for the leases that the former voters granted to expire (protocol.md §11, rule C7).
    Waiting {
        /// When all voters had acknowledged the new lower bound for terms.
        since: Moment,
        /// How long to wait, counted from `since`.
        wait: Duration,
    },
    /// The change tells the voters that only the present list of voters counts from now on.
    Finishing,
    /// All voters of the present list store that the change is complete.
    Done,
}

/// Why a change waits for a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeObstacle {
    /// The voter does not respond, or is a replica.
    Silent,
    /// The voter's data belongs to other voters, to another change, to another voter's name or to another
    /// format.
    ConfigMismatch,
    /// The voter is the same server process as the given other voter.
    SameServer(VoterIndex),
    /// The voter is new or has lost its data, and no candidate has given it a bound on earlier terms yet.
    NoFloor,
    /// The voter started or lost its data too recently: it needs this much longer before it can grant the
    /// longest TTL in use.
    DataTooRecent(Duration),
}

/// The state of one run of `quorate change-voters`.
#[derive(Clone, Debug)]
pub struct VoterChange {
    settings: ChangeSettings,
    list: VoterList,
    step: ChangeStep,
    obstacles: Vec<Option<ChangeObstacle>>,
    completed_voters: VoterSet,
    /// What each voter showed when it passed a step.
    observed: Vec<Option<Observation>>,
}

impl VoterChange {
    /// Creates a change that has not sent any request yet.
    #[must_use]
    pub fn new(settings: ChangeSettings) -> Self {
        let voters = settings.voters.all().len();
        Self {
            settings,
            list: settings.voters,
            step: ChangeStep::Looking,
            obstacles: vec![Some(ChangeObstacle::Silent); voters],
            completed_voters: VoterSet::EMPTY,
            observed: vec![None; voters],
        }
    }

    /// The current step. The change returns to [`ChangeStep::Looking`] if the first voter belongs to another
    /// change.
    #[must_use]
    pub fn step(&self) -> ChangeStep {
        self.step
    }

    /// The lists of voters, at the version that the change's requests carry.
    #[must_use]
    pub fn list(&self) -> VoterList {
        self.list
    }

    /// The voters that block the current step, each with its reason, as of the last round.
    pub fn obstacles(&self) -> impl Iterator<Item = (VoterIndex, ChangeObstacle)> {
        self.required_voters().iter().filter_map(|voter| Some((voter, self.obstacles[voter]?)))
    }

    /// An upper bound on the TTL of any lease that the former voters granted, as of the last round of
    /// requests.
    #[must_use]
    pub fn longest_ttl(&self) -> Duration {
        let ChangeSettings { ttl, max_ttl, planted, .. } = self.settings;
        let counted = |stored_ttl: Duration| match max_ttl {
            Some(max_ttl) if stored_ttl >= MAX_TTL || planted.has(Bug::MaxTtlCapsStoredTtl) => {
                stored_ttl.min(max_ttl)
            }
            _ => stored_ttl,
        };
        self.observed
            .iter()
            .flatten()
            .map(|observed| counted(observed.memory.longest_ttl))
            .fold(ttl, Duration::max)
    }

    /// The voters that store the maximum TTL, which an epoch reset assumes when other voters are unreadable.
    #[must_use]
    pub fn voters_assuming_max_ttl(&self) -> VoterSet {
        let assumes = |observed: Observation| observed.memory.longest_ttl >= MAX_TTL;
        self.list.all().iter().filter(|&voter| self.observed[voter].is_some_and(assumes)).collect()
    }

    /// Begins the change, or resumes an interrupted change. The call is safe at any time, but leaders step
    /// down unless they are configured with both lists of voters and `obstacles` is empty.
    pub fn begin(&mut self) {
        if self.step == ChangeStep::Looking {
            let version = self.list.version();
            match version.stage {
                ListStage::Former => self.enter_step(version.next(), ChangeStep::MarkingFirst),
                ListStage::Both => self.enter_step(version, ChangeStep::Marking),
                ListStage::Present => self.enter_step(version, ChangeStep::Finishing),
            }
        }
    }

    /// The requests of the next round. Empty while the change waits, and when it is done. The requests may be
    /// sent under any election's name.
    pub fn requests(
        &mut self,
        now: Moment,
        randomness: &mut dyn Randomness,
    ) -> Vec<(VoterIndex, VoterRequest)> {
        if let ChangeStep::Waiting { since, wait } = self.step
            && (now.observer_elapsed(since) >= wait || self.settings.planted.has(Bug::NoWaitForFormerLeases))
        {
            self.enter_step(self.list.version().next(), ChangeStep::Finishing);
        }

        let asked = match self.step {
            ChangeStep::Waiting { .. } | ChangeStep::Done => VoterSet::EMPTY,
            ChangeStep::Looking => self.required_voters(),
            ChangeStep::MarkingFirst | ChangeStep::Marking | ChangeStep::Raising => {
                self.required_voters().without(self.completed_voters)
            }
            ChangeStep::Finishing => self.live_voters().without(self.completed_voters),
        };

        let request = |voter: VoterIndex| {
            let operation = match self.step {
                ChangeStep::Looking => Operation::observe(None),
                ChangeStep::Raising => {
                    Operation::Raise { instance: self.instance(voter)?, floor: self.floor() }
                }
                // Like every request that may write, this poll updates the voter's stored list of voters
                // (protocol.md §11, rule C3).
                _ => Operation::observe(Some(randomness.bits_128())),
            };
            Some((voter, VoterRequest { list: Some(self.list.version()), ..operation.into() }))
        };

        asked.iter().filter_map(request).collect()
    }

    /// Handles the responses to the last round of requests. Read `now` after all responses have arrived.
    pub fn on_round(&mut self, now: Moment, responses: &[(VoterIndex, VoterResponse)]) {
        let later = responses.iter().filter_map(|(_, response)| match response {
            VoterResponse::LaterList(version) => Some(*version),
            _ => None,
        });
        if let Some(version) = later.max_by_key(|version| version.number) {
            let has_begun = self.step != ChangeStep::Looking;
            self.enter_step(version, ChangeStep::Looking);
            // A higher version at which the former list decides means that another run has reverted the
            // change.
            if has_begun && version.stage != ListStage::Former {
                self.begin();
            }
            return;
        }

        for (voter, response) in responses {
            if let VoterResponse::Observed(observed) = response {
                self.observed[*voter] = Some(*observed);
            }
        }

        for (voter, response) in responses {
            let obstacle = self.obstacle_of(*voter, response);
            self.obstacles[*voter] = obstacle;
            if obstacle.is_none() {
                self.completed_voters.insert(*voter);
            }
        }

        self.advance(now);
    }

    fn obstacle_of(&self, voter: VoterIndex, response: &VoterResponse) -> Option<ChangeObstacle> {
        let planted = self.settings.planted;
        let is_over = self.list.version().stage == ListStage::Present;

        match response {
            // In the last step, do not wait for the voter to get a term floor. Candidates without
            // `formerVoters` give it none while it still stores an earlier list of voters.
            VoterResponse::Observed(_) | VoterResponse::Amnesia if is_over => None,
            VoterResponse::Observed(observed) => {
                let is_duplicate = |&other: &VoterIndex| {
                    other != voter
                        && self.observed[other]
                            .is_some_and(|theirs| theirs.run.process == observed.run.process)
                };
                let missing = observed.memory.missing_age(self.longest_ttl());
                let needs_min_age =
                    self.list.version().stage == ListStage::Former && self.list.present().contains(voter);
                if let Some(duplicate) = self.live_voters().iter().find(is_duplicate) {
                    Some(ChangeObstacle::SameServer(duplicate))
                } else if !observed.memory.has_floor && !planted.has(Bug::MarkedWithoutFloor) {
                    Some(ChangeObstacle::NoFloor)
                } else {
                    (needs_min_age && !missing.is_zero()).then_some(ChangeObstacle::DataTooRecent(missing))
                }
            }
            VoterResponse::Joined => None,
            VoterResponse::Amnesia | VoterResponse::Refused(_) => Some(ChangeObstacle::NoFloor),
            VoterResponse::Mismatch { .. } => Some(ChangeObstacle::ConfigMismatch),
            _ => Some(ChangeObstacle::Silent),
        }
    }

    fn advance(&mut self, now: Moment) {
        let version = self.list.version();
        let has_obstacle =
            |expected: ChangeObstacle| self.obstacles().any(|(_, obstacle)| obstacle == expected);
        let is_complete = self.required_voters().without(self.completed_voters).is_empty()
            || self.settings.planted.has(Bug::MajorityMarked) && self.list.is_quorum(self.completed_voters);

        match self.step {
            ChangeStep::MarkingFirst if has_obstacle(ChangeObstacle::ConfigMismatch) => {
                let before = ListVersion { number: version.number - 1, stage: ListStage::Former };
                (self.list, self.step) = (self.list.at(before), ChangeStep::Looking);
            }
            // A voter lost its data, and the terms that it has stored since have not been read. So go back to
            // the step that reads all voters' terms.
            ChangeStep::Raising if has_obstacle(ChangeObstacle::NoFloor) => {
                self.enter_step(version, ChangeStep::Marking);
            }
            ChangeStep::MarkingFirst if is_complete => self.enter_step(version, ChangeStep::Marking),
            ChangeStep::Marking if is_complete => {
                (self.step, self.completed_voters) = (ChangeStep::Raising, VoterSet::EMPTY);
            }
            ChangeStep::Raising if is_complete => {
                self.step = ChangeStep::Waiting { since: now, wait: observer_wait(self.longest_ttl()) };
            }
            ChangeStep::Finishing if is_complete => self.step = ChangeStep::Done,
            _ => {}
        }
    }

    fn enter_step(&mut self, version: ListVersion, step: ChangeStep) {
        (self.list, self.step, self.completed_voters) = (self.list.at(version), step, VoterSet::EMPTY);
        self.obstacles.fill(Some(ChangeObstacle::Silent));
        self.observed.fill(None);
    }

    fn live_voters(&self) -> VoterSet {
        self.list.all().without(self.settings.gone)
    }

    /// The voters that must complete the current step. Retired voters are excluded, because they may have
    /// been shut down.
    fn required_voters(&self) -> VoterSet {
        match self.step {
            ChangeStep::MarkingFirst => [self.settings.first].into_iter().collect(),
            ChangeStep::Waiting { .. } | ChangeStep::Done => VoterSet::EMPTY,
            _ => self.live_voters().intersection(self.list.active_voters()),
        }
    }

    fn instance(&self, voter: VoterIndex) -> Option<Instance> {
        self.observed[voter].map(|observed| observed.memory.instance)
    }

    /// The term floor to give all voters: an upper bound on every term of the former list.
    fn floor(&self) -> Term {
        if self.settings.planted.has(Bug::FloorsNotRaised) {
            return 0;
        }
        self.observed.iter().flatten().map(|observed| observed.memory.highest).max().unwrap_or_default()
    }
}
