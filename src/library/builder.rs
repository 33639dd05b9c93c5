//! How a candidate is described and started.

use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tracing::Dispatch;
use tracing::instrument::WithSubscriber;
use tracing::subscriber::NoSubscriber;

use super::election::{Election, SharedElection};
use super::error::Error;
use super::holding::LeadershipSlot;
use super::releases::ReleaseListener;
use super::voters::Voters;
use crate::core::{LONGEST_TTL, ResetPolicy, SHORTEST_TTL, Timing, required_ttl};
use crate::election::steering::follow_pauses;
use crate::election::{self as driver, CandidateInfo, Dependencies, LockLog, Margins};
use crate::voter::{check_election, check_key_prefix, check_text_for_people};

const DEFAULT_TTL: Duration = Duration::from_secs(10);
const DEFAULT_KEY_PREFIX: &str = "quorate";
/// Shorter timeouts do not cover a round trip over a wide-area network.
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(10);
/// The requests that a single try waits for: connect, poll, grant and confirm.
pub(super) const QUESTIONS_OF_ONE_TRY: u32 = 4;

/// The log subscriber of locks, which discards everything. Not `Dispatch::none()`: tracing does not register that one,
/// so a log statement that first runs under it would stay disabled for the rest of the program.
pub(super) static SILENCE: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

/// Describes a candidate before it starts.
#[derive(Clone, Debug)]
#[must_use]
pub struct ElectionBuilder {
    election: String,
    identity: Option<String>,
    cluster: Option<String>,
    address: Option<String>,
    key_prefix: String,
    ttl: Duration,
    voter_timeout: Option<Duration>,
    stop_grace: Option<Duration>,
    on_epoch_reset: ResetPolicy,
    /// The number of this candidate in its group.
    member: Option<u64>,
    /// In how many elections this program takes part.
    elections: usize,
    /// All settings, if they come from a configuration.
    configured: Option<driver::ElectionSettings>,
    /// Lists this election for HTTP, metrics and the status file.
    directory: Option<driver::Directory>,
}

impl ElectionBuilder {
    pub(super) fn new(election: String) -> Self {
        Self {
            election,
            identity: None,
            cluster: None,
            address: None,
            key_prefix: DEFAULT_KEY_PREFIX.to_owned(),
            ttl: DEFAULT_TTL,
            voter_timeout: None,
            stop_grace: None,
            on_epoch_reset: ResetPolicy::Continue,
            member: None,
            elections: 1,
            configured: None,
            directory: None,
        }
    }

    /// Takes everything but the name from a configuration, and lists the election in this directory.
    #[cfg(feature = "cli")]
    pub(crate) fn configured(
        self,
        settings: driver::ElectionSettings,
        key_prefix: &str,
        directory: driver::Directory,
    ) -> Self {
        Self {
            key_prefix: key_prefix.to_owned(),
            ttl: settings.timing.ttl,
            voter_timeout: Some(settings.timing.voter_timeout),
            configured: Some(settings),
            directory: Some(directory),
            ..self
        }
    }

    /// The same settings for another election.
    pub(super) fn named(self, election: &str) -> Self {
        Self { election: election.to_owned(), ..self }
    }

    /// The same settings for one of this many elections.
    pub(super) fn of_many(self, elections: usize) -> Self {
        Self { elections, ..self }
    }

    pub(super) fn of_member(self, member: u64) -> Self {
        Self { member: Some(member), ..self }
    }

    pub(super) fn directory(&self) -> Option<&driver::Directory> {
        self.directory.as_ref()
    }

    /// How long a lease lasts without renewal: 1 s to 10 min in whole milliseconds, 10 s by default. If the leader
    /// crashes, the next one takes over about one ttl later. All other durations derive from the ttl. Candidates of one
    /// election may differ by at most a factor of two.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// The candidate's name, the host name by default. Shown to people, decides nothing.
    pub fn identity(mut self, identity: impl Into<String>) -> Self {
        self.identity = Some(identity.into());
        self
    }

    /// The name of the candidate's cluster. Shown to people.
    pub fn cluster(mut self, cluster: impl Into<String>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// The address at which others reach this program. Shown to people.
    pub fn address(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// The prefix of every key on the voters: `quorate` by default, the same at all candidates.
    pub fn key_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.key_prefix = prefix.into();
        self
    }

    /// How long one request to a voter may take, connecting included: 10 ms to a quarter of the ttl. The default is a
    /// twentieth of the ttl, but at least 50 ms.
    pub fn voter_timeout(mut self, timeout: Duration) -> Self {
        self.voter_timeout = Some(timeout);
        self
    }

    /// Time for the work to stop, three tenths of the ttl by default. [`Leadership::wait`](crate::Leadership::wait)
    /// returns this time, and a twentieth of the ttl, before the validity ends.
    pub fn stop_grace(mut self, grace: Duration) -> Self {
        self.stop_grace = Some(grace);
        self
    }

    /// What to do after a majority of voters lost its data: begin a new epoch above the highest known term, which is
    /// the default, or wait for an operator.
    pub fn on_epoch_reset(mut self, policy: ResetPolicy) -> Self {
        self.on_epoch_reset = policy;
        self
    }

    /// Starts to watch the voters, in a task on the current tokio runtime. Several elections may share the voters and
    /// their connections.
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid setting, [`Error::NoRuntime`].
    pub fn start(self, voters: &Voters) -> Result<Election, Error> {
        let (election, run) = self.prepare(voters, None)?;
        election.hear_of_releases();
        tokio::spawn(run);
        Ok(election)
    }

    /// The same for a lock. It subscribes to release notifications only when it has to wait. It logs only long waits
    /// and settings that do not fit, because there may be thousands of locks a second, and the caller gets every error.
    pub(super) fn start_lock(self, voters: &Voters, is_one_try: bool) -> Result<Election, Error> {
        let dispatch = tracing::dispatcher::get_default(Dispatch::clone);
        let (election, run) = self.prepare(voters, Some(LockLog { dispatch, is_one_try }))?;
        tokio::spawn(run.with_subscriber(SILENCE.clone()));
        Ok(election)
    }

    /// The election, and the future that runs it.
    fn prepare(
        self,
        voters: &Voters,
        lock_log: Option<LockLog>,
    ) -> Result<(Election, impl Future<Output = ()> + use<>), Error> {
        let is_lock = lock_log.is_some();
        let settings = self.settings(voters, is_lock)?;
        let longest_question = settings.timing.voter_timeout;
        Handle::try_current().map_err(|_| Error::NoRuntime)?;
        let election = driver::ElectionTask::new(settings).as_member(self.member).with_lock_log(lock_log);
        let (handle, verifier, control) =
            (election.leadership.clone(), election.verifier.clone(), election.control.clone());
        control.stop_campaigning();
        let entered = self.directory.map(|directory| (directory.enter(&election, None), directory));
        let report = entered.as_ref().map(|(_, directory)| directory.metrics_sink());
        let (releases, notifications) =
            ReleaseListener::new(&self.key_prefix, &handle.candidate_info().election, voters);
        let (holding, shutdown) = (LeadershipSlot::new(), CancellationToken::new());
        let dependencies = Dependencies {
            voters: releases.voters(),
            notifications,
            work: holding.clone(),
            metrics_sink: report.unwrap_or_else(|| Arc::new(())),
            shutdown: shutdown.clone(),
        };
        let ended = Arc::new(OnceLock::new());
        let (cause, heard) = (Arc::clone(&ended), releases.clone());
        // Locks ignore pauses: they are held for a moment, and a pause is no reason to interrupt what they protect.
        let pauses = (!is_lock).then(|| {
            Box::pin(follow_pauses(releases.note_store(longest_question), &election.leadership, &control))
        });
        let running = Box::pin(election.run(dependencies));
        let run = async move {
            let ended = match pauses {
                Some(pauses) => tokio::select! {
                    ended = running => ended,
                    () = pauses => Ok(()),
                },
                None => running.await,
            };
            if let Err(failure) = ended {
                // Cannot fail: nothing else sets it.
                let _ = cause.set(failure.to_string());
            }
            heard.stop();
            if let Some((entry, directory)) = entered {
                directory.leave(&entry);
            }
        };
        let longest_try = longest_question * QUESTIONS_OF_ONE_TRY;
        let inner = SharedElection {
            handle,
            verifier,
            control,
            slot: holding,
            releases,
            ended,
            shutdown,
            longest_try,
        };
        Ok((Election::new(inner), run))
    }

    fn settings(&self, voters: &Voters, is_lock: bool) -> Result<driver::ElectionSettings, Error> {
        let election = check_election(&self.election).map_err(|unfit| {
            Error::unfit(if is_lock { "lock" } else { "election" }, &self.election, unfit)
        })?;
        if let Some(configured) = &self.configured {
            let info = CandidateInfo { election, ..configured.candidate_info.clone() };
            let timing = configured.timing.of_many(self.elections);
            return Ok(driver::ElectionSettings { candidate_info: info, timing, ..configured.clone() });
        }
        check_key_prefix(&self.key_prefix)
            .map_err(|unfit| Error::unfit("key_prefix", &self.key_prefix, unfit))?;
        for (setting, text) in
            [("identity", &self.identity), ("cluster", &self.cluster), ("address", &self.address)]
        {
            let text = text.as_deref().unwrap_or_default();
            check_text_for_people(text).map_err(|unfit| Error::unfit(setting, text, unfit))?;
        }
        let (timing, margins) = self.timing()?;
        let info = CandidateInfo {
            election,
            identity: self.identity.clone().map_or_else(host_name, Ok)?,
            cluster: self.cluster.clone(),
            namespace: None,
            node: None,
            address: self.address.clone(),
            voters: voters.shared_names(),
            ttl: self.ttl,
            margins,
        };
        // The task shuts down after the last `Leadership` is dropped, when no work is left to drain.
        let drain_timeout = Duration::ZERO;
        Ok(driver::ElectionSettings {
            candidate_info: info,
            timing,
            on_epoch_reset: self.on_epoch_reset,
            drain_timeout,
            is_lock,
        })
    }

    /// Checks the settings without starting.
    pub(super) fn check(&self, voters: &Voters) -> Result<(), Error> {
        self.settings(voters, false).map(drop)
    }

    pub(super) fn prefix(&self) -> &str {
        &self.key_prefix
    }

    pub(super) fn ttl_of_lease(&self) -> Duration {
        self.ttl
    }

    /// The interval between two polls of a voter.
    pub(super) fn between_polls(&self) -> Duration {
        let timing =
            self.configured.as_ref().map_or_else(|| Timing::of_ttl(self.ttl), |settings| settings.timing);
        timing.observe_interval
    }

    /// How long one request to a voter may take.
    pub(super) fn longest_question(&self) -> Duration {
        self.voter_timeout.unwrap_or_else(|| Timing::of_ttl(self.ttl).voter_timeout)
    }

    fn timing(&self) -> Result<(Timing, Margins), Error> {
        let ttl = self.ttl;
        let refuse = |setting, value, rule: String, remedy| {
            Err(Error::setting(setting, rule, remedy).with_value(&format!("{value:?}")))
        };
        if !(SHORTEST_TTL..=LONGEST_TTL).contains(&ttl) || !ttl.subsec_nanos().is_multiple_of(1_000_000) {
            let rule = format!("must be whole milliseconds from {SHORTEST_TTL:?} to {LONGEST_TTL:?}");
            return refuse("ttl", ttl, rule, "10 s is right for most");
        }
        let derived = Timing::of_ttl(ttl);
        let timing = Timing { voter_timeout: self.longest_question(), ..derived }.of_many(self.elections);
        if !(SHORTEST_TIMEOUT..=ttl / 4).contains(&timing.voter_timeout) {
            let rule = format!("must be {SHORTEST_TIMEOUT:?} to {:?}, a quarter of the ttl", ttl / 4);
            return refuse(
                "voter_timeout",
                timing.voter_timeout,
                rule,
                "leave it out: it derives from the ttl",
            );
        }
        let margins = Margins { stop_grace: self.stop_grace.unwrap_or(ttl * 3 / 10), fence_margin: ttl / 20 };
        let fixed = required_ttl(&timing, Duration::ZERO, margins.fence_margin);
        if required_ttl(&timing, margins.stop_grace, margins.fence_margin) >= ttl {
            let longest = ttl.saturating_sub(fixed);
            let rule = format!(
                "must be less than {longest:?}, so that one missed renewal does not end a leadership"
            );
            return refuse("stop_grace", margins.stop_grace, rule, "lower it, or raise the ttl");
        }
        Ok((timing, margins))
    }
}

fn host_name() -> Result<String, Error> {
    let unknown = || Error::setting("identity", "must be given where there is no host name", "call identity");
    nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok()).ok_or_else(unknown)
}
