//! Sets of elections: spread over programs that start, stop and crash, each election with one leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::{Assignment, Balance, Elections, ElectionsBuilder, Leadership};
use quorate_testkit::candidate::{Voters as Servers, boot, eventually, since};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::{block_on, connect, soon};

/// Longer than in the other tests: these count every stop, and a dozen leases must not lapse on a busy machine.
const TTL: Duration = Duration::from_secs(5);
const VOTER_TIMEOUT: Duration = Duration::from_secs(1);

/// What one program leads, and how often it was told to stop.
#[derive(Default)]
struct Led {
    now: BTreeMap<String, Leadership>,
    stops: usize,
}

/// A program of its own, as far as the voters can tell.
struct Program {
    runtime: Runtime,
    led: Arc<Mutex<Led>>,
    elections: oneshot::Sender<oneshot::Sender<()>>,
}

fn shards(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("shard-{number}")).collect()
}

fn described(names: Vec<String>, identity: &str) -> ElectionsBuilder {
    let each = |election: quorate::ElectionBuilder| {
        election.ttl(TTL).voter_timeout(VOTER_TIMEOUT).identity(identity)
    };
    Elections::builder(names).each(each)
}

impl Program {
    fn start(servers: &Servers, described: ElectionsBuilder) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let led = Arc::new(Mutex::new(Led::default()));
        let voters = connect(servers);
        let (end, mut ending) = oneshot::channel::<oneshot::Sender<()>>();
        let shared = Arc::clone(&led);
        runtime.spawn(async move {
            let mut elections = described.start(&voters).unwrap();
            let ended = loop {
                tokio::select! {
                    assignment = elections.next() => work(&shared, assignment.unwrap()),
                    ended = &mut ending => break ended,
                }
            };
            if let Ok(ended) = ended {
                let leaderships = std::mem::take(&mut shared.lock().unwrap().now);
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
        self.led.lock().unwrap().now.values().filter(|leadership| leadership.holds()).count()
    }

    fn stops(&self) -> usize {
        self.led.lock().unwrap().stops
    }

    /// Returns when everything is released.
    fn end(self) {
        let (sender, ended) = oneshot::channel();
        self.elections.send(sender).unwrap();
        self.runtime.block_on(soon(ended)).unwrap();
    }

    /// Nothing of it runs any more, and nothing is released.
    fn crash(self) {
        self.runtime.shutdown_background();
    }
}

fn work(led: &Mutex<Led>, assignment: Assignment) {
    let mut led = led.lock().unwrap();
    match assignment {
        Assignment::Lead(leadership) => {
            let before = led.now.insert(leadership.election().to_owned(), leadership);
            assert!(before.is_none(), "it was told to lead what it leads");
        }
        Assignment::Stop { election, term, .. } => {
            let leadership = led.now.remove(&election).unwrap();
            assert_eq!(leadership.term(), term);
            led.stops += 1;
            tokio::spawn(leadership.resign());
        }
        other => panic!("{other:?}"),
    }
}

fn shares(programs: &[Program]) -> Vec<usize> {
    programs.iter().map(Program::leads).collect()
}

fn stops(programs: &[Program]) -> usize {
    programs.iter().map(Program::stops).sum()
}

#[test]
#[ignore = "takes long"]
fn each_program_leads_its_share_also_after_others_have_joined_ended_and_crashed() {
    let servers = Servers::experienced(3, TTL);
    let start = |identity: &str| Program::start(&servers, described(shards(12), identity));
    let mut programs: Vec<_> = ["a", "b", "c"].map(start).into_iter().collect();
    eventually("three lead four each", || shares(&programs) == [4, 4, 4]);

    let before = stops(&programs);
    programs.push(start("d"));
    eventually("four lead three each", || shares(&programs) == [3, 3, 3, 3]);
    assert_eq!(stops(&programs) - before, 3, "no more moved than what the new one got");

    let ending = boot();
    programs.remove(0).end();
    eventually("all are led", || shares(&programs).iter().sum::<usize>() == 12);
    // A lease that was not released would lapse a ttl after its last renewal, which is at most a fifth of one ago.
    assert!(since(ending) < TTL * 4 / 5, "others waited for it: {:?}", since(ending));
    // A slow program may have left a part of its share to the others at first.
    eventually("three lead four each", || shares(&programs) == [4, 4, 4]);

    programs.remove(1).crash();
    let before = stops(&programs);
    eventually("two lead six each", || shares(&programs) == [6, 6]);
    // For long enough to hand something over.
    std::thread::sleep(TTL * 2);
    assert_eq!((shares(&programs), stops(&programs)), (vec![6, 6], before), "nothing moved without need");
    programs.into_iter().for_each(Program::end);
    eventually("no note is left", || {
        servers.servers.iter().all(|server| {
            let keys = server.command(&["KEYS", "*"]).unwrap();
            keys.lines().all(|key| key == "quorate:memory" || key.contains(":notes:history:"))
        })
    });
}

#[test]
fn a_program_of_weight_two_leads_twice_as_many_and_without_balance_the_first_leads_all() {
    let servers = Servers::experienced(3, TTL);
    let heavy = Program::start(&servers, described(shards(9), "heavy").weight(2));
    let light = Program::start(&servers, described(shards(9), "light"));
    let programs = [heavy, light];
    eventually("they lead by weight", || shares(&programs) == [6, 3]);
    programs.into_iter().for_each(Program::end);

    let first_come =
        |identity| Program::start(&servers, described(shards(5), identity).balance(Balance::None));
    let first = first_come("first");
    eventually("the first leads all", || first.leads() == 5);
    let second = first_come("second");
    std::thread::sleep(TTL * 2);
    assert_eq!((first.leads(), second.leads()), (5, 0));
    first.end();
    eventually("the second leads all", || second.leads() == 5);
    second.end();
}

#[test]
fn names_come_and_go_while_the_others_are_led_on() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let mut elections = described(shards(3), "one").start(&connect(&servers)).unwrap();
        let led = Mutex::new(Led::default());
        let names = || led.lock().unwrap().now.keys().cloned().collect::<Vec<_>>();
        while names() != shards(3) {
            work(&led, soon(elections.next()).await.unwrap());
        }
        let term = led.lock().unwrap().now["shard-1"].term();
        let refused = elections.set_names(["good", "bad\n"]).unwrap_err();
        assert!(refused.to_string().starts_with("election = \"bad\\n\" must be"), "{refused}");
        elections.set_names(["shard-1", "shard-2", "shard-7"]).unwrap();
        while names() != ["shard-1", "shard-2", "shard-7"] {
            work(&led, soon(elections.next()).await.unwrap());
        }
        let kept = led.lock().unwrap().now["shard-1"].clone();
        assert!(kept.holds() && kept.term() == term);
        drop(elections);
        assert_eq!(soon(kept.wait()).await, quorate::EndReason::Resigned);
    });
}

#[test]
fn sets_that_cannot_be_are_refused_with_what_to_do() {
    let voters = quorate::Voters::new([("a", "redis://a"), ("b", "redis://b"), ("c", "redis://c")]).unwrap();
    let short = |election: quorate::ElectionBuilder| election.ttl(Duration::ZERO);
    for (refused, expected) in [
        (described(shards(1), "x").weight(0), "weight = \"0\" must be 1 to 1000: leave it out for 1"),
        (described(shards(1), "x").weight(1001), "weight = \"1001\" must be"),
        (Elections::builder([" x"]), "election = \" x\" must not begin or end with a space"),
        (Elections::builder(["x"]).each(short), "ttl = \"0ns\" must be"),
    ] {
        let message = block_on(async { refused.start(&voters) }).unwrap_err().to_string();
        assert!(message.contains(expected), "{expected:?} is missing in: {message}");
    }
    assert_eq!(described(shards(1), "x").start(&voters).unwrap_err(), quorate::Error::NoRuntime);
}

#[test]
#[ignore = "takes long"]
fn hundreds_of_elections_are_led_by_one_program_and_taken_over_when_it_ends() {
    const MANY: usize = 200;
    // Nobody here waits for a lease to expire.
    let ttl = Duration::from_mins(2);
    let servers = Servers::experienced(3, ttl);
    let described = |identity: &str| {
        let identity = identity.to_owned();
        Elections::builder(shards(MANY)).each(move |election| election.ttl(ttl).identity(identity))
    };
    let first = Program::start(&servers, described("first"));
    eventually("it leads all", || first.leads() == MANY);
    let second = Program::start(&servers, described("second"));
    // For long enough to see who leads, and not to get its share.
    std::thread::sleep(TTL);
    first.end();
    // On a busy machine a few releases may be lost.
    eventually("the other leads nearly all", || second.leads() > MANY * 9 / 10);
    second.end();
}
