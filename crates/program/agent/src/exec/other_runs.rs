//! Finds out whether another host runs or has run a job, when no quorum of voters shows a leader.
//!
//! Behind a cut link, a single try sees the holder at a minority of the voters. A rival's failed attempt looks the same, so
//! the holder counts only once it has renewed, or has written its term into the history.
//!
//! After an outage, the other host's hold may be over. So `--once` suspends its campaign until a majority's history shows
//! no run since one hold before the process began.

use std::time::Duration;

use futures_util::FutureExt;
use quorate_config::once;
use quorate_host::{clock, task};
use quorate_proto::{Moment, Now, Timing, whole_ms};
use quorate_redis::VoterErrorKind;
use quorate_runtime::{HolderInfo, Leader, Tenure, rfc3339};
use quorate_steering::{NoteStore, read_history};
use quorate_supervisor::gate::runner::{Acquire, Obstacle};
use tokio::task::JoinHandle;

use super::acquire::{Contender, is_earlier_attempt, limit_of};

/// A shorter time without a quorum is an ordinary start.
const MIN_OUTAGE: Duration = Duration::from_secs(1);
/// Between two reads of the history. A leader writes its entry 300 ms after its election.
const READ_INTERVAL: Duration = Duration::from_millis(200);

/// What one try knows about the runs of other hosts.
pub(super) struct OtherRuns {
    contender: Contender,
    acquire: Acquire,
    begun: Now,
    hold: Duration,
    state: State,
    reading: Option<JoinHandle<History>>,
    next_read: Moment,
}

enum State {
    Campaigning,
    /// The campaign is suspended, because there has been an outage.
    Late {
        is_history_unreadable: bool,
    },
    /// This holder has the run.
    Found {
        holder: Box<Leader>,
        was_cut_off: bool,
    },
}

enum History {
    Read(Vec<Tenure>),
    NoQuorum,
    /// The Redis user has no right to the notes.
    Forbidden,
}

impl OtherRuns {
    pub(super) fn new(contender: Contender, acquire: Acquire, begun: Now, hold: Duration) -> Self {
        Self {
            contender,
            acquire,
            begun,
            hold,
            state: State::Campaigning,
            reading: None,
            next_read: begun.at,
        }
    }

    /// The other host that has this run, if one is known.
    pub(super) fn holder(&self) -> Option<&Leader> {
        if let State::Found { holder, .. } = &self.state { Some(holder) } else { None }
    }

    pub(super) fn is_history_unreadable(&self) -> bool {
        matches!(self.state, State::Late { is_history_unreadable: true })
    }

    /// Takes in what the voters show now. Does nothing for a candidate that is meant to wait for other holders.
    pub(super) fn update(&mut self) {
        let now = clock::now().at;
        let handle = self.contender.handle.clone();
        if !limit_of(self.acquire).is_zero() || self.holder().is_some() || handle.holds(now) {
            return;
        }
        let waited = now.observer_elapsed(self.begun.at);
        let has_quorum = handle.has_quorum();
        if self.acquire == Acquire::Once && !has_quorum && waited >= MIN_OUTAGE {
            if matches!(self.state, State::Campaigning) {
                self.contender.control.stop_campaigning();
            }
            self.state = State::Late { is_history_unreadable: false };
            // A read from before the outage says nothing about the time since.
            self.reading = None;
        }
        let history = self.finished_read(now);
        let is_leading = |holder: &Leader| {
            let Some(History::Read(tenures)) = &history else { return false };
            tenures.iter().any(|tenure| {
                tenure.term == holder.term
                    && holder.identity.as_ref() == Some(&tenure.identity)
                    && tenure.ended.is_none()
            })
        };
        let mut rivals = handle.rivals();
        rivals.retain(|rival| !is_earlier_attempt(&handle, rival.holder.identity.as_deref()));
        if let Some(rival) = rivals.iter().find(|rival| rival.has_renewed || is_leading(&rival.holder)) {
            self.state = State::Found { holder: Box::new(rival.holder.clone()), was_cut_off: false };
            return;
        }
        if let (State::Late { .. }, Some(history)) = (&self.state, history) {
            self.end_outage(history, waited);
        }
        let is_in_doubt =
            matches!(self.state, State::Late { .. }) || !rivals.is_empty() && handle.leader(now).is_none();
        if is_in_doubt && has_quorum && self.reading.is_none() && !now.is_before(self.next_read) {
            self.reading = Some(self.contender.runtime.spawn(task::own(read(self.contender.clone()))));
        }
    }

    fn finished_read(&mut self, now: Moment) -> Option<History> {
        let history = self.reading.as_mut()?.now_or_never()?;
        self.reading = None;
        self.next_read = now.plus(READ_INTERVAL);
        history.ok()
    }

    fn end_outage(&mut self, history: History, waited: Duration) {
        let last = match history {
            History::Read(tenures) => tenures.into_iter().max_by_key(|tenure| tenure.term),
            // Any try may start so late.
            History::Forbidden if waited <= self.contender.handle.candidate_info().ttl / 2 => None,
            History::Forbidden | History::NoQuorum => {
                self.state = State::Late { is_history_unreadable: true };
                return;
            }
        };
        if let Some(run) = last.filter(|last| self.is_this_run(last)) {
            let was_cut_off = run.ended.is_some() && run.exit_code.is_none();
            let holder =
                HolderInfo { identity: Some(run.identity), ..HolderInfo::default() }.leading(run.term);
            self.state = State::Found { holder: Box::new(holder), was_cut_off };
        } else {
            self.state = State::Campaigning;
            self.contender.control.campaign();
        }
    }

    /// Whether this leadership began within one hold before this process, or lasted until the process began.
    fn is_this_run(&self, tenure: &Tenure) -> bool {
        let handle = &self.contender.handle;
        // A Kubernetes Job repeats a run that has failed, in whichever cluster.
        let is_retry = is_earlier_attempt(handle, Some(&tenure.identity))
            || tenure.has_failed() && handle.candidate_info().identity.contains(once::JOB_SEPARATOR);
        let hold_ago = self.begun.wall_us.saturating_sub(whole_ms(self.hold).saturating_mul(1000));
        !is_retry && (tenure.from >= rfc3339(hold_ago) || tenure.to >= Some(rfc3339(self.begun.wall_us)))
    }

    /// Logs why this try does not run the job. `None` if other runs are not the reason.
    pub(super) fn log_obstacle(&self) -> Option<Obstacle> {
        let election = &self.contender.handle.candidate_info().election;
        match &self.state {
            State::Found { holder, was_cut_off: false } => {
                tracing::info!(%election, leader = holder.identity, term = holder.term,
                    "not elected: another candidate has started this run");
                Some(Obstacle::Holder)
            }
            State::Found { holder, was_cut_off: true } => {
                tracing::warn!(%election, leader = holder.identity, term = holder.term,
                    "not elected: another candidate has started this run, and was cut off; see `quorate history`");
                Some(Obstacle::Other)
            }
            State::Late { is_history_unreadable: true } => {
                tracing::warn!(%election, "not elected: another host may have run the job while the voters were \
                    unreachable, and the history cannot be read; `quorate history` says why");
                Some(Obstacle::NoQuorum)
            }
            State::Campaigning | State::Late { .. } => None,
        }
    }
}

async fn read(Contender { handle, node, .. }: Contender) -> History {
    let info = handle.candidate_info();
    let timeout = Timing::from_ttl(info.ttl).voter_timeout;
    let note_store = NoteStore::new(node.scoped(&info.election).collect(), timeout);
    if let Some(tenures) = read_history(&note_store, &info.election).await {
        return History::Read(tenures);
    }
    let errors = note_store.unreadable().await;
    if errors.iter().any(|(_, error)| error.kind == VoterErrorKind::NoPerm) {
        History::Forbidden
    } else {
        History::NoQuorum
    }
}
