//! Programs as people write them, on the public API. They record what they see.

pub mod agent;
mod ballot_store;
pub mod cron;
pub mod elections;
mod gate;
pub mod locks;
pub mod operator;
pub mod programs;
pub mod rollouts;
mod scraper;

use std::sync::Arc;
use std::time::Duration;

use quorate_api::{Leadership, Voters};
use quorate_config::{Config, Environment, Flags};
use quorate_proto::{EndReason, whole_ms};
use tokio::time::sleep;
use tracing::info;

use crate::history::{Notice, Promise, Tenure, Wait};
use crate::process::Process;
use crate::time::{self, NEVER, random_duration_ms};

/// Of the election or the lock, and the first of a set.
pub const NAME: &str = "orders";
/// How often work acts.
const WORK_INTERVAL: Duration = Duration::from_millis(250);

/// Records that a process wants a name, until it is dropped.
struct WaitRecorder {
    process: Arc<Process>,
    index: usize,
}

impl WaitRecorder {
    fn new(process: &Arc<Process>, name: &str) -> Self {
        process.world.grants.lock().unwrap().follow(name);
        let waits = &mut process.world.history().waits;
        waits.push(Wait {
            name: name.to_owned(),
            process: process.number,
            host: process.host.number,
            span: time::now()..NEVER,
        });
        Self { process: Arc::clone(process), index: waits.len() - 1 }
    }
}

impl Drop for WaitRecorder {
    fn drop(&mut self) {
        self.process.world.history().waits[self.index].span.end = time::now();
    }
}

/// Records a lease as its holder sees it.
struct TenureRecorder<'a> {
    process: &'a Process,
    index: usize,
}

impl<'a> TenureRecorder<'a> {
    fn begin(process: &'a Process, name: &str, term: u64) -> Self {
        info!(name, term, "work begins");
        process.world.work_begun.notify_waiters();
        let tenures = &mut process.world.history().tenures;
        tenures.push(Tenure {
            name: name.to_owned(),
            term,
            host: process.host.number,
            span: time::now()..NEVER,
            loss: None,
            later_terms: Vec::new(),
            process: process.number,
            promised_until: time::now(),
            stopping_at: NEVER,
            verified_until: Duration::ZERO,
            kept_until: Duration::ZERO,
            last_act: None,
            revision: None,
            ready_at: None,
            has_failed: false,
            is_shutdown: false,
        });
        Self { process, index: tenures.len() - 1 }
    }

    fn record(&self, change: impl FnOnce(&mut Tenure)) {
        change(&mut self.process.world.history().tenures[self.index]);
    }

    fn record_work(&self, remaining: Duration, may_work: bool) {
        if may_work || !remaining.is_zero() {
            self.promise(remaining, if may_work { Notice::MayWork } else { Notice::None });
        }
        let tenure = &mut self.process.world.history().tenures[self.index];
        if !remaining.is_zero() {
            tenure.promised_until = tenure.promised_until.max(time::now() + remaining);
        }
        if may_work {
            tenure.last_act = Some(time::now());
        }
    }

    fn promise(&self, remaining: Duration, notice: Notice) {
        let span = time::now()..time::now() + remaining;
        self.process.world.history().promises.push(Promise { tenure: self.index, span, notice });
    }

    /// Work takes a moment to stop.
    async fn stop(self, reason: EndReason) {
        let max_ms = whole_ms(self.process.world.history().max_stop_time);
        let takes = random_duration_ms(&mut self.process.world.rng(), max_ms.div_ceil(200)..max_ms);
        self.stop_after(reason, takes).await;
    }

    async fn stop_after(self, reason: EndReason, takes: Duration) {
        let world = &self.process.world;
        world.history().tenures[self.index].loss =
            (reason != EndReason::Resigned).then_some((time::now(), reason));
        self.record(|tenure| tenure.stopping_at = time::now());
        self.record(|tenure| tenure.is_shutdown = self.process.shutdown.is_cancelled());
        if reason != EndReason::Resigned {
            self.record(|tenure| {
                tenure.later_terms = world.voters_with_later_term(&tenure.name, tenure.term);
            });
        }
        world.critical_moments.notify_waiters();
        sleep(takes).await;
        let tenure = &mut world.history().tenures[self.index];
        info!(name = tenure.name, ?reason, "work ends");
        // A promised act goes on for its time.
        tenure.span.end = time::now().max(tenure.verified_until);
    }
}

/// The voters of the world, for the library.
#[must_use]
pub fn connect(process: &Process) -> Voters {
    let builder = Voters::builder().trust_servers(process.world.history().trust);
    let builder = process.world.urls().fold(builder, |builder, (name, url)| builder.voter(name, url));
    process
        .world
        .former_urls()
        .fold(builder, |builder, (name, url)| builder.former_voter(name, url))
        .build()
        .unwrap()
}

/// The same for the program.
#[must_use]
pub fn config(process: &Process) -> Config {
    let flag = |(name, url)| format!("{name}={url}");
    let flags = Flags {
        voters: process.world.urls().map(flag).collect(),
        former_voters: process.world.former_urls().map(flag).collect(),
        ..Flags::default()
    };
    let ttl = format!("{}ms", process.world.ttl().as_millis());
    let trust = process.world.history().trust.to_string();
    let environment = Environment::new(
        [
            ("QUORATE_ELECTION", NAME),
            ("QUORATE_TIMING_TTL", ttl.as_str()),
            ("QUORATE_TRUST_SERVERS", trust.as_str()),
        ],
        Some(&process.identity()),
    );
    quorate_config::load(&flags, &environment).unwrap().config
}

/// Works for so long, or until the lease or the process has to end. The caller releases the lease.
pub async fn work(process: &Process, leadership: &Leadership, duration: Duration) {
    let holding = TenureRecorder::begin(process, leadership.election(), leadership.term());
    let acting = async {
        loop {
            holding.record_work(leadership.remaining(), leadership.may_work());
            sleep(WORK_INTERVAL).await;
        }
    };
    let reason = tokio::select! {
        biased;
        never = acting => never,
        reason = leadership.wait() => reason,
        () = sleep(duration) => EndReason::Resigned,
        () = process.shutdown.cancelled() => EndReason::Resigned,
    };
    if reason == EndReason::Lapsed {
        holding.promise(Duration::ZERO, Notice::Lapsed);
    }
    holding.stop(reason).await;
}
