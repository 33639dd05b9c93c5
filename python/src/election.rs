//! An election that a program takes part in.

use std::sync::Arc;
use std::time::Duration;

use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use quorate::{ElectionBuilder, Error, Leadership, NotAcquired, Onlooker};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::background::Background;
use crate::errors;
use crate::home::PerProcess;
use crate::lease::Lease;
use crate::pending::Pending;
use crate::runtime::Service;
use crate::voters::{Voters, set_if_given};

/// How much longer than its limit a campaign may take, so that it ends by itself and says why it failed.
const LATE: Duration = Duration::from_millis(100);

/// Identity, address and term.
type Leader = (Option<String>, Option<String>, u64);

/// Each process that uses an election is a candidate of its own.
#[pyclass(frozen)]
pub struct Election {
    voters: Py<Voters>,
    builder: ElectionBuilder,
    candidate: PerProcess<Candidate>,
    background: PerProcess<Background>,
    /// Longer than a single try takes.
    longest_try: Duration,
}

#[derive(Clone)]
pub struct Candidate {
    election: Arc<Mutex<quorate::Election>>,
    onlooker: Onlooker,
}

impl Candidate {
    pub async fn campaign(&self, wait: Option<Duration>) -> Result<Leadership, NotAcquired> {
        // Another thread may campaign with this candidate, or a cancelled campaign may still hold the mutex.
        let mut election = self.election.lock().await;
        match wait {
            None => Ok(election.campaign().await?),
            Some(limit) => election.campaign_explained(limit).await,
        }
    }

    /// The error if another thread campaigned with this candidate all the time.
    fn in_vain(&self, waited: Duration) -> Error {
        let lock = self.onlooker.status().election;
        match self.onlooker.leader() {
            Some(leader) => Error::Locked { lock, holder: Some(Box::new(leader)) },
            None => Error::Undecided { lock, waited },
        }
    }
}

impl Election {
    fn candidate(&self, py: Python<'_>) -> PyResult<Candidate> {
        let (voters, service) = (self.voters.get().connected(py)?, Service::current()?);
        let start = || {
            let _runtime = service.runtime.enter();
            let election = self.builder.clone().start(&voters)?;
            Ok(Candidate { onlooker: election.onlooker(), election: Arc::new(Mutex::new(election)) })
        };
        self.candidate.get(start).map_err(|error: Error| errors::raised(py, error))
    }
}

#[pymethods]
impl Election {
    /// Durations are in milliseconds.
    #[new]
    fn new(
        voters: Py<Voters>,
        name: String,
        ttl: u64,
        stop_grace: Option<u64>,
        identity: Option<String>,
        address: Option<String>,
        key_prefix: String,
    ) -> Self {
        let mut builder =
            quorate::Election::builder(name).ttl(Duration::from_millis(ttl)).key_prefix(key_prefix);
        builder = set_if_given(builder, stop_grace.map(Duration::from_millis), ElectionBuilder::stop_grace);
        builder = set_if_given(builder, identity, ElectionBuilder::identity);
        builder = set_if_given(builder, address, ElectionBuilder::address);
        let longest_try = Duration::from_millis(ttl / 4);
        let (candidate, background) = (PerProcess::new(), PerProcess::new());
        Self { voters, builder, candidate, background, longest_try }
    }

    /// Starts to campaign. The result is a `Lease`.
    fn campaign(&self, py: Python<'_>, wait: Option<u64>) -> PyResult<Pending> {
        let (candidate, service) = (self.candidate(py)?, Service::current()?);
        let (wait, longest_try) = (wait.map(Duration::from_millis), self.longest_try);
        let campaign = async move {
            let won = match wait {
                None => candidate.campaign(None).await,
                Some(limit) => {
                    let longest = if limit.is_zero() { longest_try } else { limit } + LATE;
                    let ended = timeout(longest, candidate.campaign(wait)).await;
                    ended.unwrap_or_else(|_| Err(candidate.in_vain(limit).into()))
                }
            };
            won.map(|leadership| Lease::of_election(leadership, service))
        };
        Pending::begin(campaign, Lease::show)
    }

    /// Campaigns in the background from now on, for the work of others.
    fn start(&self, py: Python<'_>) -> PyResult<()> {
        let (candidate, service) = (self.candidate(py)?, Service::current()?);
        if self.background.made().is_some_and(|background| background.has_ended()) {
            self.background.take();
        }
        self.background.get(|| Ok(Background::start(candidate, service))).map(drop)
    }

    /// The leadership that the background has, while its work may go on.
    fn leadership(&self) -> Option<Lease> {
        self.background.made()?.lease().filter(Lease::may_work)
    }

    /// Ends the background. To be called when the work has stopped.
    pub fn stop(&self) -> PyResult<Option<Pending>> {
        let Some(background) = self.background.take() else { return Ok(None) };
        Pending::begin(background.stop(), |py, ()| Ok(py.None())).map(Some)
    }

    /// Who leads, as far as this candidate has seen.
    fn leader(&self, py: Python<'_>) -> PyResult<Option<Leader>> {
        let leader = self.candidate(py)?.onlooker.leader();
        Ok(leader.map(|leader| (leader.identity, leader.address, leader.term)))
    }

    /// Everything that this candidate knows, as JSON.
    fn status(&self, py: Python<'_>) -> PyResult<String> {
        let status = self.candidate(py)?.onlooker.status();
        serde_json::to_string(&status).map_err(|error| PyRuntimeError::new_err(error.to_string()))
    }
}
