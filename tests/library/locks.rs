//! Locks: short work on short-lived names.

use std::time::Duration;

use quorate::{Election, EndReason, Error, Lock, LockBuilder, Voters};
use quorate_local::LocalServer;
use quorate_proto::MAX_TTL;
use quorate_testkit::candidate::{LETTERS, Launch, NOWHERE, Voters as Servers, boot, eventually, since};
use quorate_testkit::forwarder::Forwarder;

use crate::{LONG_TTL, TTL, WAIT_TIMEOUT, block_on, connect, soon};

const NAME: &str = "Rechnung 42/März";

fn lock(voters: &Voters, who: &str) -> LockBuilder {
    voters.lock(NAME).ttl(TTL).identity(who)
}

async fn taken(lock: LockBuilder) -> Lock {
    soon(lock.wait(WAIT_TIMEOUT).take()).await.unwrap()
}

fn holder(error: Error) -> Option<String> {
    match error {
        Error::Locked { lock, holder } if lock == NAME => holder?.identity,
        other => panic!("{other}"),
    }
}

#[test]
fn a_lock_is_had_by_one_and_others_are_told_by_whom() {
    let servers = Servers::experienced(3, TTL);
    let lock = |voters: &Voters, who: &str| lock(voters, who).ttl(LONG_TTL);
    block_on(async {
        let one = connect(&servers);
        let another = connect(&servers);
        let first = taken(lock(&one, "first")).await;
        assert!(first.holds() && !first.remaining().is_zero());

        let begun = boot();
        let refused = soon(lock(&another, "second").try_take()).await.unwrap_err();
        let said = refused.to_string();
        assert!(
            said.starts_with(&format!("{NAME} is locked by first (term {}), last renewed ", first.term())),
            "{said}"
        );
        assert!(said.contains(" s ago; unless it is renewed, a try can succeed in "), "{said}");
        assert_eq!(holder(refused).unwrap(), "first");
        let limit = Duration::from_millis(300);
        let refused = loop {
            let refused = soon(lock(&another, "second").wait(limit).take()).await.unwrap_err();
            assert!(since(begun) < LONG_TTL / 20, "a limit is one: {:?}, {refused}", since(begun));
            // On a busy machine the voters may not have answered within the limit.
            if !matches!(refused, Error::Undecided { .. } | Error::VotersMissing { .. }) {
                break refused;
            }
        };
        assert_eq!(holder(refused).unwrap(), "first");
        drop(taken(one.lock("another name").ttl(TTL)).await);

        let term = first.term();
        first.release().await;
        let second = soon(lock(&another, "second").try_take()).await.unwrap();
        assert!(second.term() > term);
    });
}

#[test]
fn one_try_takes_a_free_lock_also_from_afar() {
    let servers = Servers::experienced(3, TTL);
    let links: Vec<_> = servers.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    block_on(async {
        let voters = Voters::new(LETTERS.into_iter().zip(links.iter().map(Forwarder::url))).unwrap();
        taken(voters.lock("near").ttl(TTL)).await.release().await;
        for link in &links {
            link.delay(Duration::from_millis(20));
        }
        // Meanwhile the voters show the attempt's own grants.
        for number in 0..10 {
            let name = format!("free {number}");
            let mut election =
                Election::builder(&name).voter_timeout(Duration::from_secs(2)).start(&voters).unwrap();
            soon(election.campaign_within(Duration::ZERO)).await.unwrap().resign().await;
            soon(voters.lock(&name).ttl(Duration::from_secs(20)).try_take()).await.unwrap().release().await;
        }
    });
}

/// The process may end as soon as the release returns, and what it has not sent by then is lost.
#[test]
fn a_release_does_not_count_on_a_voter_that_another_holds() {
    const TTL: Duration = Duration::from_mins(2);
    let servers = Servers::experienced(3, TTL);
    let links: Vec<_> = servers.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let lease = "quorate:{orders}:lease";
    servers.servers[2].command(&["SET", lease, "another"]).unwrap();
    block_on(async {
        let voters = Voters::new(LETTERS.into_iter().zip(links.iter().map(Forwarder::url))).unwrap();
        let lock = taken(voters.lock("orders").ttl(TTL)).await;
        // By now it has seen the third voter.
        tokio::time::sleep(Duration::from_millis(200)).await;
        links[1].delay(Duration::from_millis(300));
        lock.release().await;
        assert_eq!(servers.servers[1].command(&["EXISTS", lease]).unwrap(), "0");
    });
}

/// How many have subscribed to be told of releases.
fn listeners(server: &LocalServer) -> usize {
    let channels = server.command(&["PUBSUB", "CHANNELS", "*:hint"]).unwrap();
    let count = |channel: &str| {
        let reported = server.command(&["PUBSUB", "NUMSUB", channel]).unwrap();
        reported.lines().last().and_then(|count| count.parse::<usize>().ok()).unwrap_or_default()
    };
    channels.lines().filter(|channel| !channel.is_empty()).map(count).sum()
}

#[test]
fn anyone_who_waits_has_the_lock_as_soon_as_it_is_released_or_its_guard_is_gone() {
    // So long that its twentieth, after which it would look by itself, is seconds.
    const TTL: Duration = Duration::from_mins(2);
    let lock = |voters: &Voters, who: &str| lock(voters, who).ttl(TTL);
    for is_released in [true, false] {
        // New ones: a subscription ends some time after its lock is released.
        let servers = Servers::experienced(3, TTL);
        let listeners = || servers.servers.iter().map(listeners).collect::<Vec<_>>();
        block_on(async {
            let one = connect(&servers);
            let another = connect(&servers);
            let first = taken(lock(&one, "first")).await;
            let waiting = lock(&another, "second");
            let before = listeners();
            let second = tokio::spawn(async move { (taken(waiting).await, boot()) });
            let is_one_more = || listeners().iter().zip(&before).all(|(now, before)| now > before);
            soon(async {
                while !is_one_more() {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            })
            .await;
            assert!(!second.is_finished());
            let released = boot();
            if is_released {
                first.release().await;
            } else {
                drop(first);
            }
            let (second, at) = soon(second).await.unwrap();
            let took = at.saturating_sub(released);
            assert!(took < TTL / 20, "sooner than it would look by itself: {took:?}");
            second.release().await;
        });
    }
}

/// However a lock is given up, nothing stays behind that would keep others from taking it.
#[test]
fn a_lock_that_nobody_waits_for_any_more_is_free() {
    // Waiting for it to lapse would take seconds also on a busy machine.
    const TTL: Duration = Duration::from_secs(20);
    let servers = Servers::experienced(3, TTL);
    let lock = |voters: &Voters, who: &str| lock(voters, who).ttl(TTL);
    block_on(async {
        let one = connect(&servers);
        let another = connect(&servers);
        drop(taken(lock(&one, "first")).await);
        let mut has_given_up = false;
        for timeout in (0..20).map(|step| Duration::from_micros(step * 150)) {
            let taking = lock(&one, "first").take();
            has_given_up |= tokio::time::timeout(timeout, taking).await.is_err();
            let begun = boot();
            taken(lock(&another, "second")).await.release().await;
            assert!(since(begun) < TTL / 2, "{:?}", since(begun));
        }
        assert!(has_given_up);
    });
}

#[test]
fn without_voters_the_error_names_them_and_a_lock_that_is_had_is_lost_in_time() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        // Long enough to be told of its loss after the other lock was given up, and while it still holds.
        let lock_a = taken(lock(&voters, "first").ttl(TTL * 4)).await;
        servers.stop(1..3);
        loop {
            let begun = boot();
            // The ttl of this one is ten seconds.
            let refused = soon(voters.lock("free").wait(TTL / 3).take()).await.unwrap_err();
            assert!(since(begun) < TTL * 2);
            let Error::VotersMissing { missing, .. } = &refused else { panic!("{refused}") };
            assert!(missing.contains_key("b") && missing.contains_key("c"), "{refused}");
            // On a busy machine, the third may not have answered either.
            if missing.len() == 2 {
                break;
            }
        }
        assert_eq!(soon(lock_a.lost()).await, EndReason::Lapsed);
        assert!(lock_a.holds(), "there is time to stop in");
        eventually("it is over", || !lock_a.holds());
        servers.resume(1..3);
    });
}

#[test]
fn a_voter_that_still_has_time_to_respond_is_not_blamed_if_the_others_have_failed() {
    let slow = Servers::new(1);
    slow.stop(0..1);
    let url = slow.servers[0].url();
    let voters = Voters::new([("a", url.as_str()), NOWHERE[1], NOWHERE[2]]).unwrap();
    eventually("only the failed voters are named", || {
        // A voter has half a minute to respond.
        let lock = voters.lock(NAME).ttl(Duration::from_mins(10)).wait(Duration::from_millis(300));
        let refused = block_on(lock.take()).unwrap_err();
        matches!(&refused, Error::VotersMissing { missing, .. } if missing.keys().eq(["b", "c"]))
    });
}

#[test]
fn refused_connections_are_named_also_after_a_short_wait() {
    let voters = Voters::new(NOWHERE).unwrap();
    // A voter has half a minute to respond.
    let lock = voters.lock(NAME).ttl(Duration::from_mins(10)).wait(Duration::from_secs(2));
    let refused = block_on(lock.take()).unwrap_err();
    assert!(matches!(&refused, Error::VotersMissing { missing, .. } if missing.len() == 3), "{refused}");
}

#[test]
fn new_voters_are_an_error_of_their_own_and_are_waited_for() {
    let servers = Servers::new(3);
    block_on(async {
        let voters = connect(&servers);
        let begun = boot();
        let refused = soon(lock(&voters, "first").ttl(MAX_TTL).try_take_explained()).await.unwrap_err();
        assert!(since(begun) < MAX_TTL / 40, "it waits for no poll and no timeout");
        assert_eq!(refused.error, Error::VotersStarted { lock: NAME.to_owned() });
        assert!(refused.retry_in.unwrap() + WAIT_TIMEOUT > MAX_TTL, "{refused}");
        assert!(refused.to_string().contains("their data: a try can succeed in "), "{refused}");
        taken(lock(&voters, "first")).await.release().await;
    });
}

fn take_what_a_crashed_holder_left(is_one_process: bool) {
    let servers = Servers::experienced(3, TTL);
    let crashed = Launch::new("crashed", servers.urls(), TTL).election(NAME).start();
    eventually("it leads", || crashed.leads());
    crashed.crash();
    let begun = boot();
    let next = |voters: &Voters| block_on(soon(lock(voters, "next").wait(TTL / 5).take()));
    if is_one_process {
        let voters = connect(&servers);
        while let Err(error) = next(&voters) {
            assert!(since(begun) < WAIT_TIMEOUT, "{error}");
        }
    } else {
        // As many processes one after the other, which know nothing of each other. On a busy machine one may end
        // between its grants and its election, like another holder that crashes.
        while let Err(error) = next(&connect(&servers)) {
            assert!(since(begun) < 4 * WAIT_TIMEOUT, "{error}");
        }
    }
}

#[test]
fn what_a_crashed_holder_left_is_free_in_the_end_to_a_process_that_never_waits_for_a_ttl() {
    take_what_a_crashed_holder_left(true);
}

#[test]
fn what_a_crashed_holder_left_is_free_in_the_end_to_processes_that_live_for_less_than_a_ttl() {
    take_what_a_crashed_holder_left(false);
}

#[test]
fn a_name_that_no_key_can_have_is_refused() {
    let voters = Voters::new([("a", "redis://one"), ("b", "redis://two"), ("c", "redis://x")]).unwrap();
    let long = "x".repeat(1_000);
    for (name, why) in [("", "must not be empty"), ("a\nb", "control character"), (&long, "must be at most")]
    {
        let refused = block_on(voters.lock(name).take()).unwrap_err().to_string();
        assert!(refused.contains(why), "{refused}");
    }
}
