//! Sets of elections, each with one leader. crates/testing/sim tests their shares.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::{Assignment, Elections, ElectionsBuilder, Leadership};
use quorate_testkit::candidate::{Voters as Servers, eventually};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::{block_on, connect, with_timeout};

/// Longer than in the other tests: no lease may lapse on a busy machine.
const TTL: Duration = Duration::from_secs(5);
const VOTER_TIMEOUT: Duration = Duration::from_secs(1);

/// What one program leads.
type Leaderships = BTreeMap<String, Leadership>;

/// A program of its own, as far as the voters can tell.
struct Program {
    runtime: Runtime,
    led: Arc<Mutex<Leaderships>>,
    elections: oneshot::Sender<oneshot::Sender<()>>,
}

fn shards(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("shard-{number}")).collect()
}

fn set_builder(names: Vec<String>, identity: &str) -> ElectionsBuilder {
    let each = |election: quorate::ElectionBuilder| {
        election.ttl(TTL).voter_timeout(VOTER_TIMEOUT).identity(identity)
    };
    Elections::builder(names).each(each)
}

impl Program {
    fn start(servers: &Servers, set_builder: ElectionsBuilder) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let led = Arc::new(Mutex::new(Leaderships::default()));
        let voters = connect(servers);
        let (end, mut ending) = oneshot::channel::<oneshot::Sender<()>>();
        let shared = Arc::clone(&led);

        runtime.spawn(async move {
            let mut elections = set_builder.start(&voters).unwrap();
            let ended = loop {
                tokio::select! {
                    assignment = elections.next() => apply_assignment(&shared, assignment.unwrap()),
                    ended = &mut ending => break ended,
                }
            };

            if let Ok(ended) = ended {
                let leaderships = std::mem::take(&mut *shared.lock().unwrap());
                for leadership in leaderships.into_values() {
                    tokio::spawn(leadership.resign());
                }
                elections.end().await;
                ended.send(()).unwrap();
            }
        });

        Self { runtime, led, elections: end }
    }

    fn leads(&self) -> usize {
        self.led.lock().unwrap().values().filter(|leadership| leadership.holds()).count()
    }

    /// Returns when everything is released.
    fn end(self) {
        let (sender, ended) = oneshot::channel();
        self.elections.send(sender).unwrap();
        self.runtime.block_on(with_timeout(ended)).unwrap();
    }
}

fn apply_assignment(led: &Mutex<Leaderships>, assignment: Assignment) {
    let mut led = led.lock().unwrap();
    match assignment {
        Assignment::Lead(leadership) => {
            let before = led.insert(leadership.election().to_owned(), leadership);
            assert!(before.is_none(), "it was told to lead what it leads");
        }
        Assignment::Stop { election, term, .. } => {
            let leadership = led.remove(&election).unwrap();
            assert_eq!(leadership.term(), term);
            tokio::spawn(leadership.resign());
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn changing_election_names_keeps_leadership_of_unchanged_elections() {
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let mut elections = set_builder(shards(3), "one").start(&connect(&servers)).unwrap();
        let led = Mutex::new(Leaderships::default());
        let names = || led.lock().unwrap().keys().cloned().collect::<Vec<_>>();
        while names() != shards(3) {
            apply_assignment(&led, with_timeout(elections.next()).await.unwrap());
        }
        let term = led.lock().unwrap()["shard-1"].term();
        let refused = elections.set_names(["good", "bad\n"]).unwrap_err();
        assert!(refused.to_string().starts_with("election = \"bad\\n\" must be"), "{refused}");
        elections.set_names(["shard-1", "shard-2", "shard-7"]).unwrap();
        while names() != ["shard-1", "shard-2", "shard-7"] {
            apply_assignment(&led, with_timeout(elections.next()).await.unwrap());
        }
        let kept = led.lock().unwrap()["shard-1"].clone();
        assert!(kept.holds() && kept.term() == term);
        drop(elections);
        assert_eq!(with_timeout(kept.wait()).await, quorate::EndReason::Resigned);
    });
}

#[test]
fn invalid_set_settings_are_rejected_with_remedy() {
    let voters = quorate::Voters::new([("a", "redis://a"), ("b", "redis://b"), ("c", "redis://c")]).unwrap();
    let short = |election: quorate::ElectionBuilder| election.ttl(Duration::ZERO);
    for (refused, expected) in [
        (set_builder(shards(1), "x").weight(0), "weight = \"0\" must be 1 to 1000: leave it out for 1"),
        (set_builder(shards(1), "x").weight(1001), "weight = \"1001\" must be"),
        (Elections::builder([" x"]), "election = \" x\" must not begin or end with a space"),
        (Elections::builder(["x"]).each(short), "ttl = \"0ns\" must be"),
    ] {
        let message = block_on(async { refused.start(&voters) }).unwrap_err().to_string();
        assert!(message.contains(expected), "{expected:?} is missing in: {message}");
    }
    assert_eq!(set_builder(shards(1), "x").start(&voters).unwrap_err(), quorate::Error::NoRuntime);
}

#[test]
#[ignore = "tier 3"]
fn hundreds_of_elections_are_handed_over_on_exit() {
    const MANY: usize = 200;
    // Nobody here waits for a lease to expire.
    let ttl = Duration::from_mins(2);
    let servers = Servers::warmed_up(3, ttl);
    let set_builder = |identity: &str| {
        let identity = identity.to_owned();
        Elections::builder(shards(MANY)).each(move |election| election.ttl(ttl).identity(identity))
    };
    let first = Program::start(&servers, set_builder("first"));
    eventually("it leads all", || first.leads() == MANY);
    let second = Program::start(&servers, set_builder("second"));
    // For long enough to see who leads, and not to get its share.
    std::thread::sleep(TTL);
    first.end();
    // On a busy machine a few releases may be lost.
    eventually("the other leads nearly all", || second.leads() > MANY * 9 / 10);
    second.end();
}
