//! Metrics and events of the elections of a program.

use std::assert_matches;
use std::collections::BTreeSet;

use quorate::{Assignment, Elections, Error, Event, EventKind, Events, Leadership, Metrics, Voters};
use quorate_testkit::candidate::{Launch, Voters as Servers, eventually};

use crate::{TTL, block_on, candidate, connect, elected, with_long_timeouts, with_timeout};

fn set(name: &str, names: &[&str], metrics: &Metrics, voters: &Voters) -> Elections {
    let set = Elections::builder(names.iter().copied()).name(name);
    set.each(|each| with_long_timeouts(each).metrics(metrics)).start(voters).unwrap()
}

async fn lead(set: &mut Elections) -> Leadership {
    loop {
        if let Assignment::Lead(leadership) = with_timeout(set.next()).await.unwrap() {
            return leadership;
        }
    }
}

async fn next_of(kind: EventKind, events: &mut Events) -> Event {
    loop {
        let event = with_timeout(events.next()).await.unwrap();
        if event.kind == kind {
            return event;
        }
    }
}

/// The lines of a text of metrics without their values.
fn series(text: &str) -> Vec<&str> {
    text.lines()
        .map(|line| if line.starts_with('#') { line } else { line.rsplit_once(' ').unwrap().0 })
        .collect()
}

/// The program gets a leadership before that is counted.
fn wait_for_series(metrics: &Metrics, lines: &[&str]) {
    for line in lines {
        eventually(line, || metrics.render().lines().any(|present| present == *line));
    }
}

#[test]
fn library_exports_same_series_as_run() {
    let servers = Servers::warmed_up(3, TTL);
    let agent = Launch::new("agent", servers.urls(), TTL).election("orders").start();
    block_on(async {
        let metrics = Metrics::new();
        let _election = candidate("program").metrics(&metrics).start(&connect(&servers)).unwrap();
        let (_, response) = agent.send_request("/metrics");
        let (_, body) = response.split_once("\r\n\r\n").unwrap();
        assert_eq!(series(&metrics.render()), series(body));
    });
}

#[test]
fn metrics_join_registry_of_program_once() {
    let servers = Servers::warmed_up(3, TTL);
    let metrics = Metrics::new();
    let registry = prometheus::Registry::new();
    registry.register(Box::new(prometheus::IntCounter::new("own_total", "Its own").unwrap())).unwrap();
    registry.register(Box::new(metrics.clone())).unwrap();
    assert_matches!(registry.register(Box::new(Metrics::new())), Err(prometheus::Error::AlreadyReg));
    let scrape = || prometheus::TextEncoder::new().encode_to_string(&registry.gather()).unwrap();

    block_on(async {
        let builder = with_long_timeouts(candidate("program")).metrics(&metrics);
        let mut election = builder.start(&connect(&servers)).unwrap();
        let _leadership = elected(&mut election).await;
        let scraped = scrape();
        assert!(scraped.contains("\nquorate_is_leader{election=\"orders\"} 1\n"), "{scraped}");
        let own = "# HELP own_total Its own\n# TYPE own_total counter\nown_total 0\n";
        assert!(scraped.contains(own), "{scraped}");
        assert_eq!(series(&scraped.replace(own, "")), series(&metrics.render()));
    });

    registry.unregister(Box::new(metrics)).unwrap();
    assert!(!scrape().contains("quorate"));
}

#[test]
fn shared_metrics_have_no_duplicate_or_stale_series() {
    let servers = Servers::warmed_up(3, TTL);

    block_on(async {
        let metrics = Metrics::new();
        let voters = connect(&servers);
        let mut election = with_long_timeouts(candidate("first")).metrics(&metrics).start(&voters).unwrap();
        let standby = with_long_timeouts(candidate("second")).metrics(&metrics).start(&voters).unwrap();
        let leadership = elected(&mut election).await;
        let mut shards = set("shards", &["a", "b"], &metrics, &voters);
        let mut others = set("others", &["c", "orders"], &metrics, &voters);
        let led = [lead(&mut shards).await, lead(&mut shards).await, lead(&mut others).await];

        wait_for_series(
            &metrics,
            &[
                r#"quorate_is_leader{election="orders"} 1"#,
                r#"quorate_is_leader{election="a"} 1"#,
                r#"quorate_set_led{election="shards"} 2"#,
                r#"quorate_set_led{election="others"} 1"#,
                r#"quorate_elections_total{election="orders",result="won"} 1"#,
                r#"quorate_elections_total{election="shards",result="won"} 2"#,
            ],
        );
        let text = metrics.render();
        assert_eq!(series(&text).len(), BTreeSet::from_iter(series(&text)).len(), "{text}");

        for leadership in led {
            leadership.resign().await;
        }
        with_timeout(shards.end()).await;
        with_timeout(others.end()).await;
        with_timeout(standby.end()).await;
        assert!(!metrics.render().contains("shards"));
        leadership.resign().await;
        let text = metrics.render();
        assert!(text.lines().any(|line| line == r#"quorate_is_leader{election="orders"} 0"#), "{text}");
        with_timeout(election.end()).await;
        eventually("no series is left", || metrics.render().is_empty());
    });
}

#[test]
fn metrics_reject_same_election_on_different_voters() {
    let three = Servers::new(3);
    let five = Servers::new(5);
    block_on(async {
        let metrics = Metrics::new();
        let _first = candidate("x").metrics(&metrics).start(&connect(&three)).unwrap();
        let error = candidate("x").metrics(&metrics).start(&connect(&five)).unwrap_err();
        assert!(
            matches!(error, Error::Setting { .. })
                && error.to_string().contains("a different list of voters"),
            "{error}"
        );
    });
}

#[test]
fn events_start_with_current_state_and_end_with_election() {
    let servers = Servers::warmed_up(3, TTL);

    block_on(async {
        let mut election = candidate("first").start(&connect(&servers)).unwrap();
        let standby = candidate("second").start(&connect(&servers)).unwrap();
        let observer = election.observer();
        let mut events = observer.events();
        let mut seen = standby.observer().events();
        let present = with_timeout(events.next()).await.unwrap();
        assert_eq!(
            (&*present.election, present.kind, present.leader),
            ("orders", EventKind::LeaderChanged, None)
        );

        let leadership = elected(&mut election).await;
        let term = Some(leadership.term());
        while next_of(EventKind::LeaderChanged, &mut seen).await.term != term {}
        leadership.resign().await;
        with_timeout(election.end()).await;
        assert_eq!(next_of(EventKind::Elected, &mut events).await.term, term);
        let released = next_of(EventKind::Released, &mut events).await;
        assert_eq!((released.term, released.reason, released.missed), (term, Some("resigned"), 0));
        while with_timeout(events.next()).await.is_some() {}
        assert_eq!(events.next().await, None);
    });
}

#[test]
fn events_implement_stream_trait_and_keep_own_next_method() {
    use futures_util::StreamExt;

    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let mut election = candidate("first").start(&connect(&servers)).unwrap();
        let mut events = election.observer().events();
        assert_eq!(with_timeout(events.next()).await.unwrap().kind, EventKind::LeaderChanged);
        let kinds = tokio::spawn(events.map(|event| event.kind).collect::<Vec<_>>());
        elected(&mut election).await.resign().await;
        with_timeout(election.end()).await;
        assert!(with_timeout(kinds).await.unwrap().contains(&EventKind::Elected));
    });
}
