//! What `quorate change-voters` decides: rules C5 to C7 of protocol.md §11.
//!
//! It works in rounds. Send all of [`VoterChange::requests`], wait until each has a response or has failed, and pass
//! them to [`VoterChange::on_round`]. Nothing is written before [`VoterChange::begin`]. It may stop anywhere: another
//! one finds out from the voters where to go on. New voters get their floor and their age from candidates.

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

/// The fixed settings of a change.
#[derive(Clone, Copy, Debug)]
pub struct ChangeSettings {
    /// Both lists.
    pub voters: VoterList,
    /// Voters that are left out: a minority of the former list, and none of the present one.
    pub gone: VoterSet,
    /// The former voter that is marked first, so that of two different changes only one begins: the first by name
    /// that is not gone.
    pub first: VoterIndex,
    /// The ttl of the configuration.
    pub ttl: Duration,
    /// The operator's word that no ttl in use is longer. It replaces only the ttl that a reset has assumed.
    pub max_ttl: Option<Duration>,
    /// Which rule a test leaves out.
    pub planted: Mutation,
}

/// What a change does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeStep {
    /// It only reads, until it is told to begin.
    Looking,
    /// It marks the first voter.
    Claiming,
    /// C5: it marks and reads all voters.
    Marking,
    /// C6: it raises their floors.
    Raising,
    /// C7: leases of the former list end.
    Waiting {
        /// When the last floor was known to be raised.
        since: Moment,
        /// For how long.
        wait: Duration,
    },
    /// It gives the voters the last value.
    Finishing,
    /// All voters of the present list have it.
    Done,
}

/// Why a change waits for a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeObstacle {
    /// It does not respond, or is a replica.
    Silent,
    /// Its data belongs to other voters, to another change, to another voter's name or to another format.
    Odd,
    /// It is the same server process as this other voter.
    SameServer(VoterIndex),
    /// It has no floor yet.
    NoFloor,
    /// It can grant a free name with the longest ttl in use only after this time.
    Young(Duration),
}

/// One run of the command.
#[derive(Clone, Debug)]
pub struct VoterChange {
    settings: ChangeSettings,
    list: VoterList,
    step: ChangeStep,
    obstacles: Vec<Option<ChangeObstacle>>,
    /// The voters that have done their part of the present step.
    passed: VoterSet,
    /// What each voter showed when it passed a step.
    shown: Vec<Option<Observation>>,
}

impl VoterChange {
    /// One that has asked nobody yet.
    #[must_use]
    pub fn new(settings: ChangeSettings) -> Self {
        let voters = settings.voters.all().len();
        Self {
            settings,
            list: settings.voters,
            step: ChangeStep::Looking,
            obstacles: vec![Some(ChangeObstacle::Silent); voters],
            passed: VoterSet::EMPTY,
            shown: vec![None; voters],
        }
    }

    /// What it does next. It is back at [`ChangeStep::Looking`] if the first voter belongs to another change.
    #[must_use]
    pub fn step(&self) -> ChangeStep {
        self.step
    }

    /// The lists, at the version that its requests carry.
    #[must_use]
    pub fn list(&self) -> VoterList {
        self.list
    }

    /// The voters that the present step needs and that have not done their part, as of the last round.
    pub fn obstacles(&self) -> impl Iterator<Item = (VoterIndex, ChangeObstacle)> {
        self.needed().iter().filter_map(|voter| Some((voter, self.obstacles[voter]?)))
    }

    /// No lease of the former list is longer, as of the last round.
    #[must_use]
    pub fn longest_ttl(&self) -> Duration {
        let ChangeSettings { ttl, max_ttl, planted, .. } = self.settings;
        let counted = |told: Duration| match max_ttl {
            Some(max_ttl) if told >= MAX_TTL || planted.has(Bug::MaxTtlCapsStoredTtl) => told.min(max_ttl),
            _ => told,
        };
        self.shown.iter().flatten().map(|shown| counted(shown.memory.longest_ttl)).fold(ttl, Duration::max)
    }

    /// The voters that show the longest ttl there is, which an *unreadable* reset assumes.
    #[must_use]
    pub fn assuming_voters(&self) -> VoterSet {
        let assumes = |shown: Observation| shown.memory.longest_ttl >= MAX_TTL;
        self.list.all().iter().filter(|&voter| self.shown[voter].is_some_and(assumes)).collect()
    }

    /// Begins the change, or goes on with one that has begun. That is safe at any time; but leaders step down unless
    /// they have both lists and there are no obstacles.
    pub fn begin(&mut self) {
        if self.step == ChangeStep::Looking {
            let version = self.list.version();
            match version.stage {
                ListStage::Former => self.go_on(version.next(), ChangeStep::Claiming),
                ListStage::Both => self.go_on(version, ChangeStep::Marking),
                ListStage::Present => self.go_on(version, ChangeStep::Finishing),
            }
        }
    }

    /// The requests of the next round; none while it waits, and when it is done. The election is of no account.
    pub fn requests(
        &mut self,
        now: Moment,
        randomness: &mut dyn Randomness,
    ) -> Vec<(VoterIndex, VoterRequest)> {
        if let ChangeStep::Waiting { since, wait } = self.step
            && (now.observer_elapsed(since) >= wait || self.settings.planted.has(Bug::NoWaitForFormerLeases))
        {
            self.go_on(self.list.version().next(), ChangeStep::Finishing);
        }
        let asked = match self.step {
            ChangeStep::Waiting { .. } | ChangeStep::Done => VoterSet::EMPTY,
            ChangeStep::Looking => self.needed(),
            ChangeStep::Claiming | ChangeStep::Marking | ChangeStep::Raising => {
                self.needed().without(self.passed)
            }
            ChangeStep::Finishing => self.living().without(self.passed),
        };
        let request = |voter: VoterIndex| {
            let operation = match self.step {
                ChangeStep::Looking => Operation::observe(None),
                ChangeStep::Raising => {
                    Operation::Raise { instance: self.instance(voter)?, floor: self.floor() }
                }
                // Like every request that may write, it moves a voter on (rule C3).
                _ => Operation::observe(Some(randomness.bits_128())),
            };
            Some((voter, VoterRequest { list: Some(self.list.version()), ..operation.into() }))
        };
        asked.iter().filter_map(request).collect()
    }

    /// Takes the responses to the last requests. `now` is read after all of them.
    pub fn on_round(&mut self, now: Moment, responses: &[(VoterIndex, VoterResponse)]) {
        let later = responses.iter().filter_map(|(_, response)| match response {
            VoterResponse::LaterList(version) => Some(*version),
            _ => None,
        });
        if let Some(version) = later.max_by_key(|version| version.number) {
            let has_begun = self.step != ChangeStep::Looking;
            self.go_on(version, ChangeStep::Looking);
            // If the former voters decide by a higher number, somebody has changed back since.
            if has_begun && version.stage != ListStage::Former {
                self.begin();
            }
            return;
        }
        for (voter, response) in responses {
            if let VoterResponse::Observed(shown) = response {
                self.shown[*voter] = Some(*shown);
            }
        }
        for (voter, response) in responses {
            let obstacle = self.obstacle_of(*voter, response);
            self.obstacles[*voter] = obstacle;
            if obstacle.is_none() {
                self.passed.insert(*voter);
            }
        }
        self.advance(now);
    }

    fn obstacle_of(&self, voter: VoterIndex, response: &VoterResponse) -> Option<ChangeObstacle> {
        let planted = self.settings.planted;
        let is_over = self.list.version().stage == ListStage::Present;
        match response {
            // Candidates that have the present list alone give no floor to a voter that is back with an earlier value.
            VoterResponse::Observed(_) | VoterResponse::Amnesia if is_over => None,
            VoterResponse::Observed(shown) => {
                let is_duplicate = |&other: &VoterIndex| {
                    other != voter
                        && self.shown[other].is_some_and(|theirs| theirs.run.process == shown.run.process)
                };
                let missing = shown.memory.missing_age(self.longest_ttl());
                let minds_age =
                    self.list.version().stage == ListStage::Former && self.list.present().contains(voter);
                if let Some(duplicate) = self.living().iter().find(is_duplicate) {
                    Some(ChangeObstacle::SameServer(duplicate))
                } else if !shown.memory.has_floor && !planted.has(Bug::MarkedWithoutFloor) {
                    Some(ChangeObstacle::NoFloor)
                } else {
                    (minds_age && !missing.is_zero()).then_some(ChangeObstacle::Young(missing))
                }
            }
            VoterResponse::Joined => None,
            VoterResponse::Amnesia | VoterResponse::Refused(_) => Some(ChangeObstacle::NoFloor),
            VoterResponse::Mismatch { .. } => Some(ChangeObstacle::Odd),
            _ => Some(ChangeObstacle::Silent),
        }
    }

    fn advance(&mut self, now: Moment) {
        let version = self.list.version();
        let meets = |wanted: ChangeObstacle| self.obstacles().any(|(_, obstacle)| obstacle == wanted);
        let is_complete = self.needed().without(self.passed).is_empty()
            || self.settings.planted.has(Bug::MajorityMarked) && self.list.is_quorum(self.passed);
        match self.step {
            ChangeStep::Claiming if meets(ChangeObstacle::Odd) => {
                let before = ListVersion { number: version.number - 1, stage: ListStage::Former };
                (self.list, self.step) = (self.list.at(before), ChangeStep::Looking);
            }
            // What a voter stored between its loss of data and its next mark has not been read.
            ChangeStep::Raising if meets(ChangeObstacle::NoFloor) => self.go_on(version, ChangeStep::Marking),
            ChangeStep::Claiming if is_complete => self.go_on(version, ChangeStep::Marking),
            ChangeStep::Marking if is_complete => {
                (self.step, self.passed) = (ChangeStep::Raising, VoterSet::EMPTY);
            }
            ChangeStep::Raising if is_complete => {
                self.step = ChangeStep::Waiting { since: now, wait: observer_wait(self.longest_ttl()) };
            }
            ChangeStep::Finishing if is_complete => self.step = ChangeStep::Done,
            _ => {}
        }
    }

    fn go_on(&mut self, version: ListVersion, step: ChangeStep) {
        (self.list, self.step, self.passed) = (self.list.at(version), step, VoterSet::EMPTY);
        self.obstacles.fill(Some(ChangeObstacle::Silent));
        self.shown.fill(None);
    }

    fn living(&self) -> VoterSet {
        self.list.all().without(self.settings.gone)
    }

    /// The voters without which the present step does not end. Retired ones may have been turned off.
    fn needed(&self) -> VoterSet {
        match self.step {
            ChangeStep::Claiming => [self.settings.first].into_iter().collect(),
            ChangeStep::Waiting { .. } | ChangeStep::Done => VoterSet::EMPTY,
            _ => self.living().among(self.list.asked()),
        }
    }

    fn instance(&self, voter: VoterIndex) -> Option<Instance> {
        self.shown[voter].map(|shown| shown.memory.instance)
    }

    /// No term of the former list is larger.
    fn floor(&self) -> Term {
        let highest = self.shown.iter().flatten().map(|shown| shown.memory.highest).max();
        highest.filter(|_| !self.settings.planted.has(Bug::FloorsNotRaised)).unwrap_or_default()
    }
}
