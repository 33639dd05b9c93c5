//! An election that a program takes part in.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use quorate::{Error, Leadership, NotAcquired, Observer};
use quorate_api::hosting::Explainer;
use tokio::sync::Mutex;
use tokio::time::timeout;
use tokio_util::sync::DropGuard;

use crate::background::Background;
use crate::errors;
use crate::events::Events;
use crate::finish::Finish;
use crate::lease::Lease;
use crate::pending::Pending;
use crate::process_local::PerProcess;
use crate::runtime::{self, Service};
use crate::settings::Settings;
use crate::voters::Voters;

/// How much longer than its limit a campaign may take, so that it ends by itself and says why it failed.
const TIMEOUT_MARGIN: Duration = Duration::from_millis(100);

/// A leader's identity, address and term, as passed to Python.
type Leader = (Option<String>, Option<String>, u64);

/// The native part of a Python election. Each process that uses the object runs its own candidate.
#[pyclass(frozen)]
pub struct Election {
    voters: Py<Voters>,
    name: String,
    settings: Settings,
    candidate: PerProcess<Candidate>,
    background: PerProcess<Background>,
    finish: PerProcess<Finish>,
}

/// This process's candidate in an election. The candidate ends when its last clone is dropped, or when the
/// program exits.
#[derive(Clone)]
pub struct Candidate {
    /// The library's election, or `None` once the candidate is shutting down.
    election: Arc<Mutex<Option<quorate::Election>>>,
    observer: Observer,
    explainer: Explainer,
    ending: Arc<DropGuard>,
}

impl Candidate {
    fn new(election: quorate::Election, service: &Service) -> Self {
        let observer = election.observer();
        let explainer = Explainer::of(&election);
        let ending = service.candidate_token();
        let election = Arc::new(Mutex::new(Some(election)));
        let last = Arc::clone(&election);
        let ends = ending.clone();
        service.spawn_candidate(async move {
            ends.cancelled().await;
            let election = last.lock().await.take();
            if let Some(election) = election {
                election.end().await;
            }
        });
        Self { election, observer, explainer, ending: Arc::new(ending.drop_guard()) }
    }

    /// Campaigns for at most `wait`. Never returns if the program exits meanwhile, because a daemon thread
    /// would print the error.
    pub async fn campaign(&self, wait: Option<Duration>) -> Result<Leadership, NotAcquired> {
        match self.ending.token().run_until_cancelled(self.campaign_in_turn(wait)).await {
            Some(won) => won,
            None => pending().await,
        }
    }

    async fn campaign_in_turn(&self, wait: Option<Duration>) -> Result<Leadership, NotAcquired> {
        // Another thread may campaign with this candidate, or a cancelled campaign may still hold the mutex.
        let mut election = self.election.lock().await;
        let Some(election) = &mut *election else { return pending().await };
        match wait {
            None => Ok(election.campaign().await?),
            Some(limit) => election.campaign_explained(limit).await,
        }
    }

    /// The error for a campaign that timed out because another thread was using this candidate for the whole
    /// wait.
    fn timeout_error(&self, waited: Duration) -> NotAcquired {
        let undecided = || Error::Undecided { lock: self.observer.status().election, waited, holder: None };
        self.explainer.explain(waited).unwrap_or_else(|| undecided().into())
    }
}

impl Election {
    pub fn new(voters: Py<Voters>, name: String, settings: Settings) -> Self {
        Self {
            voters,
            name,
            settings,
            candidate: PerProcess::new(),
            background: PerProcess::new(),
            finish: PerProcess::new(),
        }
    }

    fn finish_state(&self) -> Finish {
        let Ok(finish) = self.finish.get(|| Ok::<_, Infallible>(Finish::default()));
        finish
    }

    fn candidate(&self, py: Python<'_>) -> PyResult<Candidate> {
        let voters = self.voters.get().connected(py)?;
        let service = Service::current()?;
        // An `atexit` handler may use the election after this package has ended the candidate. Start a new
        // candidate then.
        if runtime::is_closed()
            && self.candidate.existing().is_some_and(|old| old.ending.token().is_cancelled())
        {
            self.candidate.take();
        }
        let start = || {
            let builder = self.settings.configure(quorate::Election::builder(&self.name));
            Ok(Candidate::new(service.within_runtime(|| builder.start(&voters))?, service))
        };
        self.candidate.get(start).map_err(|error: Error| errors::to_exception(py, error))
    }
}

#[pymethods]
impl Election {
    /// Starts to campaign. The result is a `Lease`, or `None` after `finish`.
    fn campaign(&self, py: Python<'_>, wait: Option<u64>) -> PyResult<Pending> {
        let candidate = self.candidate(py)?;
        let service = Service::current()?;
        // A single try takes less than a quarter of the TTL.
        let wait = wait.map(Duration::from_millis);
        let longest_try = self.settings.ttl() / 4;
        let campaign = async move {
            match wait {
                None => candidate.campaign(None).await,
                Some(limit) => {
                    let longest = if limit.is_zero() { longest_try } else { limit } + TIMEOUT_MARGIN;
                    let ended = timeout(longest, candidate.campaign(wait)).await;
                    ended.unwrap_or_else(|_| Err(candidate.timeout_error(limit)))
                }
            }
        };
        let finish = self.finish_state();
        let campaign = async move {
            let won = finish.guard(campaign).await?;
            Some(won.map(|leadership| finish.lease(leadership, service)))
        };
        Pending::begin(campaign, |py, won| {
            won.map_or_else(|| Ok(py.None()), |won| Lease::convert_result(py, won))
        })
    }

    /// Tells the work to stop, and ends the present and all later campaigns. Releases nothing.
    fn finish(&self) {
        self.finish_state().request();
    }

    /// Starts to campaign in the background, for work that runs elsewhere in the program.
    fn start(&self, py: Python<'_>) -> PyResult<()> {
        let candidate = self.candidate(py)?;
        let service = Service::current()?;
        let finish = self.finish_state();
        // After `finish`, a task that has ended may still hold the lease of running work.
        if !finish.is_requested()
            && self.background.existing().is_some_and(|background| background.has_ended())
        {
            self.background.take();
        }
        self.background.get(|| Ok(Background::start(candidate, finish, service))).map(drop)
    }

    /// The leadership of the background campaign, as long as its work may continue.
    fn leadership(&self) -> Option<Lease> {
        self.background.existing()?.lease().filter(Lease::may_work)
    }

    /// Ends the background campaign, and releases its leadership. Call this only after the work has stopped.
    fn stop(&self) -> PyResult<Option<Pending>> {
        let Some(background) = self.background.take() else { return Ok(None) };
        Pending::begin(background.stop(), |py, ()| Ok(py.None())).map(Some)
    }

    /// Who leads, as far as this candidate has seen.
    fn leader(&self, py: Python<'_>) -> PyResult<Option<Leader>> {
        Ok(self.candidate(py)?.observer.leader().map(leader_tuple))
    }

    /// A snapshot of the candidate's view of the election and the voters, as JSON.
    fn status(&self, py: Python<'_>) -> PyResult<String> {
        map_json_error(serde_json::to_string(&self.candidate(py)?.observer.status()))
    }

    /// Subscribes to the election's events: first the present state, then every change.
    fn events(&self, py: Python<'_>) -> PyResult<Events> {
        Ok(Events::new(self.candidate(py)?.observer.events()))
    }
}

/// Converts a leader into the tuple that Python receives.
pub fn leader_tuple(leader: quorate::Leader) -> Leader {
    (leader.identity, leader.address, leader.term)
}

/// Turns an error of JSON serialisation, which only a bug can cause, into a Python exception.
pub fn map_json_error<T>(converted: serde_json::Result<T>) -> PyResult<T> {
    converted.map_err(|error| PyRuntimeError::new_err(error.to_string()))
}
