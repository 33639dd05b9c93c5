#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

use quorate_runtime::{CandidateInfo, DriverHandle};
use tokio::sync::oneshot;

use super::*;

/// Closes when the other end of `done` says so.
struct SlowActivity {
    name: &'static str,
    calls: Arc<Mutex<Vec<String>>>,
    done: Option<oneshot::Receiver<()>>,
}

impl Activity for SlowActivity {
    fn kind(&self) -> ActivityKind {
        ActivityKind::StatusFile
    }

    fn open(&mut self, term: Term) {
        self.calls.lock().unwrap().push(format!("{} opens {term}", self.name));
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<()> {
        self.calls.lock().unwrap().push(format!("{} closes {reason:?}", self.name));
        let done = self.done.take().unwrap();
        Box::pin(async { done.await.unwrap() })
    }
}

fn is_ready(pending: &mut BoxFuture<()>) -> bool {
    pending.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

fn activities_from(activities: Vec<Box<dyn Activity>>) -> Activities {
    let info = CandidateInfo::example("orders", Duration::from_secs(10));
    Activities {
        status_file_promise: None,
        all: activities,
        handle: DriverHandle::new(info, clock::now()).for_work(),
        drain_timeout: Duration::from_secs(30),
    }
}

#[tokio::test]
async fn stop_closes_activities_concurrently_and_awaits_all() {
    let calls = Arc::new(Mutex::new(Vec::new()));
    let (ends, activities): (Vec<_>, Vec<Box<dyn Activity>>) = ["a", "b"]
        .into_iter()
        .map(|name| {
            let (end, done) = oneshot::channel();
            (
                end,
                Box::new(SlowActivity { name, calls: Arc::clone(&calls), done: Some(done) })
                    as Box<dyn Activity>,
            )
        })
        .unzip();
    let mut work = activities_from(activities);
    work.start(7);
    let mut stopping = work.stop(EndReason::Lost);
    assert_eq!(*calls.lock().unwrap(), ["a opens 7", "b opens 7", "a closes Lost", "b closes Lost"]);
    for end in ends.into_iter().rev() {
        assert!(!is_ready(&mut stopping));
        end.send(()).unwrap();
    }
    assert!(is_ready(&mut stopping));
}

#[tokio::test]
async fn stop_without_activities_completes_immediately() {
    let mut work = activities_from(Vec::new());
    work.start(7);
    assert!(is_ready(&mut work.stop(EndReason::Resigned)));
}
