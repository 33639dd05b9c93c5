//! The builder that configures and starts a candidate.

mod configured;
mod defaults;

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use quorate_host::task;
use quorate_proto::{LeasePolicy, ResetPolicy, Timing};
use quorate_redis::{DEFAULT_KEY_PREFIX, check_display_text, check_election, check_key_prefix, slot_name};
use quorate_runtime::{self as driver, CandidateInfo, LockLog, Margins, MetricsSink};
use quorate_steering::churn::revision_in_pod_name;
use quorate_steering::{Directory, ElectionSet, Mode, Preference};
use quorate_validation::timing::{ElectionTiming, TTL, VOTER_TIMEOUT, is_valid_ttl};
use quorate_validation::{PRIORITY, is_halt_policy_ineffective};
use tokio::runtime::Handle;
use tracing::Dispatch;
use tracing::subscriber::NoSubscriber;

pub(super) use self::configured::AgentSettings;
pub(super) use self::defaults::Defaults;
use super::election::Election;
use super::error::Error;
use super::leadership::MIN_HEARTBEAT_TIMEOUT;
use super::lock::LockRequest;

#[cfg(feature = "metrics")]
use super::metrics::Metrics;
use super::voters::Voters;

/// The log subscriber of locks, which discards everything. Not `Dispatch::none()`: tracing does not register
/// that dispatcher, so a log statement that first runs under it would stay disabled for the rest of the
/// program.
pub(super) static DISCARD_LOGS: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

/// Describes a candidate before it starts. Voters from `Voters::from_env` bring their own defaults.
///
/// ```
/// # use quorate_api as quorate;
/// # use std::time::Duration;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let mut election = quorate::Election::builder("orders")
///     .identity("orders-1")
///     .ttl(Duration::from_secs(15))
///     .stop_grace(Duration::from_secs(5))
///     .start(&voters)?;
/// # election.campaign().await?.resign().await;
/// # Ok(()) });
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct ElectionBuilder {
    election: String,
    /// The slot's index, for a lock with several holders. Otherwise 0.
    slot: usize,
    identity: Option<String>,
    cluster: Option<String>,
    address: Option<String>,
    key_prefix: Option<String>,
    ttl: Option<Duration>,
    voter_timeout: Option<Duration>,
    stop_grace: Option<Duration>,
    pub(super) heartbeat_timeout: Option<Duration>,
    on_epoch_reset: Option<ResetPolicy>,
    priority: Option<u16>,
    failback: Option<Duration>,
    #[cfg(feature = "metrics")]
    metrics: Option<Metrics>,
    /// The settings from the program's configuration. Set only in `quorate agent`.
    configured: Option<Arc<AgentSettings>>,
}

/// A guard that keeps an election or a set registered in the program's metrics. `None` if the program has no
/// metrics.
type MetricsGuard = Option<Box<dyn Send>>;

/// A set of elections that has been started on this process's `Node`.
pub(super) struct StartedSet {
    pub(super) set: ElectionSet,
    pub(super) directory: Directory,
    pub(super) timing: Timing,
    pub(super) metrics_guard: MetricsGuard,
}

impl ElectionBuilder {
    pub(super) fn new(election: String) -> Self {
        Self {
            election,
            slot: 0,
            identity: None,
            cluster: None,
            address: None,
            key_prefix: None,
            ttl: None,
            voter_timeout: None,
            stop_grace: None,
            heartbeat_timeout: None,
            on_epoch_reset: None,
            priority: None,
            failback: None,
            #[cfg(feature = "metrics")]
            metrics: None,
            configured: None,
        }
    }

    /// How long a lease lasts without renewal: 1 s to 10 min in whole milliseconds, 10 s by default. If the
    /// leader crashes, the next one takes over about one TTL later. All other durations derive from the TTL.
    /// Candidates of one election may differ by at most a factor of two.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = Some(ttl);
        self
    }

    /// Sets the candidate's name, which is the host name by default. The name is displayed, and gives no
    /// claim to the lease.
    pub fn identity(mut self, identity: impl Into<String>) -> Self {
        self.identity = Some(identity.into());
        self
    }

    /// Sets the name of the candidate's cluster. Give each cluster its own name, so that metrics and alerts
    /// know the candidates of the other clusters.
    pub fn cluster(mut self, cluster: impl Into<String>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the address at which other programs reach this program. The address is only displayed.
    pub fn address(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// Sets the prefix of every key on the voters: `quorate` by default. All candidates must use the same
    /// prefix.
    pub fn key_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.key_prefix = Some(prefix.into());
        self
    }

    /// How long one request to a voter may take, connecting included: 10 ms to a quarter of the TTL. The
    /// default is a twentieth of the TTL, but at least 50 ms.
    pub fn voter_timeout(mut self, timeout: Duration) -> Self {
        self.voter_timeout = Some(timeout);
        self
    }

    /// Sets how long the work may take to stop: three tenths of the TTL by default.
    /// [`Leadership::wait`](crate::Leadership::wait) returns when the remaining validity is down to this time
    /// plus a twentieth of the TTL.
    pub fn stop_grace(mut self, grace: Duration) -> Self {
        self.stop_grace = Some(grace);
        self
    }

    /// Hands over if the work hangs: the work must call [`Leadership::heartbeat`](crate::Leadership::heartbeat)
    /// within `timeout` of its election and of its last call. The timeout is at least 100 ms, and should be
    /// well above the longest action. By default, a leader whose work hangs keeps its lease.
    ///
    /// When the timeout passes, [`Leadership::wait`](crate::Leadership::wait) returns
    /// [`EndReason::NoHeartbeat`](quorate_proto::EndReason::NoHeartbeat). The work then has the
    /// [stop grace](Self::stop_grace) and a twentieth of the TTL to stop. After that **the lease is released,
    /// even if the work still runs**, so send the term with each write. The history shows the leadership as
    /// `failed`, which counts as churn. This candidate campaigns again only when the work has dropped all
    /// clones of its leadership.
    ///
    /// The timeout also applies to work that was told to stop, as for a pause, a switchover or a shutdown. In a
    /// set, each election has a timeout of its own, and a program asks for no share while one of them hangs.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// let mut election =
    ///     quorate::Election::builder("orders").heartbeat_timeout(Duration::from_mins(1)).start(&voters)?;
    /// let leadership = election.campaign().await?;
    /// while leadership.may_work() {
    ///     write_one_order(leadership.term()).await;
    ///     leadership.heartbeat();
    /// #   break;
    /// }
    /// leadership.resign().await;
    /// # Ok(()) });
    /// # async fn write_one_order(_: u64) {}
    /// ```
    pub fn heartbeat_timeout(mut self, timeout: Duration) -> Self {
        self.heartbeat_timeout = Some(timeout);
        self
    }

    /// What to do after a majority of voters lost its data: begin a new epoch above the highest known term,
    /// which is the default, or wait for an operator. A candidate that starts when all voters are empty
    /// cannot distinguish a loss of data from a first start, so it begins a new epoch in any case.
    pub fn on_epoch_reset(mut self, policy: ResetPolicy) -> Self {
        self.on_epoch_reset = Some(policy);
        self
    }

    /// Sets the candidate's priority: 0 to 1000, 0 by default. A candidate with a higher priority leads if it
    /// is able to, because the other candidates wait a fifth of the TTL before they take a free election. In
    /// a set, the programs of the highest priority share the elections.
    pub fn priority(mut self, priority: u16) -> Self {
        self.priority = Some(priority);
        self
    }

    /// Makes this candidate take over from a leader with a lower priority, once the candidate has been able
    /// to lead for the time `after`. By default the candidate waits until that leadership ends.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// // Only in the preferred site.
    /// let mut election = quorate::Election::builder("orders")
    ///     .priority(100)
    ///     .failback_after(Duration::from_mins(10))
    ///     .start(&voters)?;
    /// # election.campaign().await?.resign().await;
    /// # Ok(()) });
    /// ```
    pub fn failback_after(mut self, after: Duration) -> Self {
        self.failback = Some(after);
        self
    }

    /// Registers the candidate with `metrics`. By default a candidate records no metrics.
    #[cfg(feature = "metrics")]
    pub fn metrics(mut self, metrics: &Metrics) -> Self {
        self.metrics = Some(metrics.clone());
        self
    }

    /// Starts to watch the voters, in a task on the current tokio runtime. Several elections may share the
    /// voters and their connections.
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid setting, [`Error::NoRuntime`].
    pub fn start(mut self, voters: &Voters) -> Result<Election, Error> {
        self = self.or(&voters.defaults);
        let settings = self.settings(voters, &self.election, LeasePolicy::Election)?;
        let voter_timeout = settings.timing.voter_timeout;
        let (joined, metrics_guard) = self.with_metrics(&settings.candidate_info, voters, |sink| {
            let joined = voters
                .node(self.prefix())
                .join(settings.clone(), self.preference(), sink)
                .map_err(|error| Error::for_election(&error))?;
            let directory = joined.directory().cloned();
            Ok((joined, directory))
        })?;
        let (election, run) = Election::new(joined, voter_timeout);
        // Boxed, because the async block below would otherwise reserve space for this future twice.
        let run = Box::pin(run);
        task::spawn(async move {
            run.await;
            drop(metrics_guard);
        });
        Ok(election.with_heartbeat_timeout(self.heartbeat_timeout))
    }

    /// Validates the settings, and builds the request from which a lock's candidate is started.
    pub(super) fn lock_request(
        &self,
        voters: &Voters,
        is_try_lock: bool,
        uses_lock_queue: bool,
    ) -> Result<LockRequest, Error> {
        Ok(LockRequest {
            settings: self.lock_settings(voters)?,
            node: voters.node(self.prefix()),
            lock_log: LockLog { dispatch: tracing::dispatcher::get_default(Dispatch::clone), is_try_lock },
            uses_lock_queue,
            metrics_sink: self.configured.as_ref().map(|configured| Arc::clone(&configured.lock_sink)),
        })
    }

    /// As [`start`](Self::start), for a set of elections.
    pub(super) fn start_set(
        mut self,
        voters: &Voters,
        name: &str,
        names: BTreeSet<String>,
        weight: Option<u16>,
    ) -> Result<StartedSet, Error> {
        self = self.or(&voters.defaults);
        let settings = self.settings(voters, name, LeasePolicy::Election)?;
        let ((set, directory), metrics_guard) =
            self.with_metrics(&settings.candidate_info, voters, |sink| {
                let directory = Directory::new(settings.candidate_info.clone(), Mode::Set { weight }, sink);
                let node = voters.node(self.prefix());
                let set = node
                    .join_set(names, settings.clone(), self.preference(), directory.clone())
                    .map_err(|error| Error::for_election(&error))?;
                Ok(((set, directory.clone()), Some(directory)))
            })?;
        Ok(StartedSet { set, directory, timing: settings.timing, metrics_guard })
    }

    /// Copies this builder for another lock, or for another slot of a lock.
    pub(super) fn for_lock(&self, name: Option<&str>, slot: usize) -> Self {
        Self { election: name.unwrap_or(&self.election).to_owned(), slot, ..self.clone() }
    }

    /// The validated name of the lock, without a slot suffix.
    pub(super) fn lock_name(&self) -> Result<String, Error> {
        check_election(&self.election).map_err(|invalid| Error::invalid("lock", &self.election, invalid))
    }

    pub(super) fn prefix(&self) -> &str {
        self.key_prefix.as_deref().unwrap_or(DEFAULT_KEY_PREFIX)
    }

    fn preference(&self) -> Preference {
        Preference { priority: self.priority.unwrap_or_default(), failback: self.failback }
    }

    /// Fills the unset settings from `defaults`. [`timing`](Self::timing) resolves the durations.
    pub(super) fn or(self, defaults: &Defaults) -> Self {
        Self {
            identity: self.identity.or_else(|| defaults.identity.clone()),
            cluster: self.cluster.or_else(|| defaults.cluster.clone()),
            key_prefix: self.key_prefix.or_else(|| defaults.key_prefix.clone()),
            on_epoch_reset: self.on_epoch_reset.or(defaults.on_epoch_reset),
            priority: self.priority.or(defaults.priority),
            failback: self.failback.or(defaults.failback),
            ..self
        }
    }

    pub(super) fn lock_settings(&self, voters: &Voters) -> Result<driver::ElectionSettings, Error> {
        self.settings(voters, &self.election, LeasePolicy::Lock)
    }

    /// Calls `start` with the sink for this candidate's metrics, and registers the directory of elections
    /// that `start` returns with the metrics.
    #[cfg_attr(
        not(feature = "metrics"),
        expect(unused_variables, clippy::unused_self, reason = "there are no metrics to register with")
    )]
    fn with_metrics<T>(
        &self,
        info: &CandidateInfo,
        voters: &Voters,
        start: impl FnOnce(Arc<dyn MetricsSink>) -> Result<(T, Option<Directory>), Error>,
    ) -> Result<(T, MetricsGuard), Error> {
        #[cfg(feature = "metrics")]
        if let Some(metrics) = &self.metrics {
            let (started, registration) = metrics.register(info, voters, start)?;
            return Ok((started, Some(Box::new(registration))));
        }
        Ok((start(Arc::new(()))?.0, None))
    }

    /// Validates the builder's settings, and converts them for the runtime. Except in the agent, also
    /// requires a current tokio runtime.
    fn settings(
        &self,
        voters: &Voters,
        name: &str,
        policy: LeasePolicy,
    ) -> Result<driver::ElectionSettings, Error> {
        let election =
            check_election(name).map_err(|invalid| Error::invalid(policy.noun(), name, invalid))?;
        let Preference { priority, .. } = self.preference();
        if !PRIORITY.contains(&priority) {
            let error = Error::out_of_range("priority", &PRIORITY, "give the preferred candidates 100");
            return Err(error.with_value(&priority.to_string()));
        }

        if let Some(timeout) = self.heartbeat_timeout.filter(|timeout| *timeout < MIN_HEARTBEAT_TIMEOUT) {
            let rule = format!("must be at least {MIN_HEARTBEAT_TIMEOUT:?}");
            let remedy = "choose a time well above the longest action, or leave it out for no limit";
            return Err(Error::setting("heartbeat_timeout", rule, remedy).with_value(&format!("{timeout:?}")));
        }

        let on_epoch_reset = self.on_epoch_reset.unwrap_or_default();
        if is_halt_policy_ineffective(on_epoch_reset, voters.trust()) {
            let rule = "would never halt: TrustServers::All treats voters that lost their data as new voters";
            return Err(Error::setting(
                "on_epoch_reset",
                rule,
                "leave it out, or choose TrustServers::None or TrustServers::Data",
            ));
        }

        check_key_prefix(self.prefix())
            .map_err(|invalid| Error::invalid("key_prefix", self.prefix(), invalid))?;
        for (setting, text) in
            [("identity", &self.identity), ("cluster", &self.cluster), ("address", &self.address)]
        {
            let text = text.as_deref().unwrap_or_default();
            check_display_text(text).map_err(|invalid| Error::invalid(setting, text, invalid))?;
        }

        let (timing, margins) = self.timing(&voters.defaults)?;
        if let Some(configured) = &self.configured {
            return Ok(configured.settings_for(slot_name(&election, self.slot), timing, margins, policy));
        }

        let identity = self.identity.clone().map_or_else(host_name, Ok)?;
        let info = CandidateInfo {
            election: slot_name(&election, self.slot),
            revision: revision_in_pod_name(&identity),
            job: None,
            identity,
            cluster: self.cluster.clone(),
            namespace: None,
            owner: None,
            node: None,
            address: self.address.clone(),
            voters: Arc::clone(voters.node(self.prefix()).lists()),
            ttl: timing.ttl,
            margins,
        };

        Handle::try_current().map_err(|_| Error::NoRuntime)?;
        // No drain timeout is needed: the election's task shuts down after the last `Leadership` is dropped,
        // when no work is left to drain.
        let drain_timeout = Duration::ZERO;
        Ok(driver::ElectionSettings { candidate_info: info, timing, on_epoch_reset, drain_timeout, policy })
    }

    fn timing(&self, defaults: &Defaults) -> Result<(Timing, Margins), Error> {
        let ttl = self.ttl.unwrap_or_else(|| defaults.ttl());
        let refuse = |setting, value, rule: String, remedy| {
            Err(Error::setting(setting, rule, remedy).with_value(&format!("{value:?}")))
        };

        if !is_valid_ttl(ttl) {
            let rule = format!("must be whole milliseconds from {:?} to {:?}", TTL.start(), TTL.end());
            return refuse("ttl", ttl, rule, "10 s is right for most");
        }

        let mut timing = defaults.timing_for(ttl);
        timing.core.voter_timeout = self.voter_timeout.unwrap_or(timing.core.voter_timeout);
        timing.stop_grace = self.stop_grace.unwrap_or(timing.stop_grace);

        let ElectionTiming { core, stop_grace, fence_margin, drain_timeout: _ } = timing;
        let allowed = VOTER_TIMEOUT.at(ttl);
        if !allowed.contains(&core.voter_timeout) {
            let share = VOTER_TIMEOUT.max.word();
            let rule = format!("must be {:?} to {:?}, {share} of the TTL", allowed.start(), allowed.end());
            return refuse(
                "voter_timeout",
                core.voter_timeout,
                rule,
                "leave it out: it derives from the TTL",
            );
        }

        if !timing.survives_missed_renewal() {
            let limit = timing.stop_grace_limit();
            let rule =
                format!("must be less than {limit:?}, so that one missed renewal does not end a leadership");
            return refuse("stop_grace", stop_grace, rule, "lower it, or raise the TTL");
        }

        Ok((core, Margins { stop_grace, fence_margin }))
    }
}

fn host_name() -> Result<String, Error> {
    let unknown =
        || Error::setting("identity", "must be given, because this host has no name", "call identity");
    nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok()).ok_or_else(unknown)
}
