//! The program's subscriber may block on any log line, for any time.

use std::fmt::Debug;
use std::sync::atomic::AtomicBool;

use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Metadata, Subscriber};

use super::*;

/// Blocks on the next line about a renewal at the voter `b`, until the leadership of this handle has ended.
#[derive(Default)]
struct BlockingLog {
    leader: Mutex<Option<ElectionHandle>>,
    has_blocked: AtomicBool,
}

impl Subscriber for BlockingLog {
    fn event(&self, event: &Event<'_>) {
        let mut fields = Vec::new();
        event.record(&mut |field: &Field, value: &dyn Debug| fields.push(format!("{field}={value:?}")));
        let wanted = [r#"voter="b""#, r#"operation="confirm""#, "message=request ended"];
        if wanted.iter().all(|one| fields.iter().any(|field| field == one))
            && let Some(leader) = self.leader.lock().unwrap().take()
        {
            while leader.holds(clock::now().at) {
                std::thread::sleep(Duration::from_millis(5));
            }
            self.has_blocked.store(true, Ordering::Relaxed);
        }
    }

    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[tokio::test]
async fn a_leadership_that_ends_while_a_renewal_is_logged_does_not_come_back() {
    // While there is only one subscriber, tracing lets the threads of other tests disable a line for all.
    let _second = Dispatch::new(NoSubscriber::new());
    let log = Arc::new(BlockingLog::default());
    let _default = tracing::subscriber::set_default(Arc::clone(&log));
    // So the response of `b` completes each quorum.
    let voters = voters();
    *voters[1].round_trip.lock().unwrap() = Duration::from_millis(20);
    set_up(&voters[2..], false);
    let candidate = Candidate::start("x", &voters, TTL);
    let term = candidate.logged(ElectionEventKind::Elected).await.last().unwrap().term;
    *log.leader.lock().unwrap() = Some(candidate.handle.clone());
    quorate_testkit::eventually("the log has blocked", || log.has_blocked.load(Ordering::Relaxed)).await;
    assert_ne!(candidate.handle.term(clock::now().at), term);
    assert!(candidate.facts.has(|event| *event == MetricEvent::Ended(EndReason::Lapsed)));
}
