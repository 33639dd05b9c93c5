//! The events of an election and of a set.

use quorate_api::{Elections, Event, EventKind, Events};

use super::*;

async fn next_of(kind: EventKind, events: &mut Events) -> Event {
    loop {
        let event = events.next().await.unwrap();
        if event.kind == kind {
            return event;
        }
    }
}

#[test]
fn slow_reader_gets_current_state_and_missed_count() {
    run_program(async |process| {
        let mut election = election(&process, "first");
        let mut events = election.observer().events();
        events.next().await.unwrap();
        for _ in 0..9 {
            election.campaign().await.unwrap().resign().await;
        }
        let leadership = election.campaign().await.unwrap();
        let present = events.next().await.unwrap();
        assert_eq!((present.kind, present.term), (EventKind::Elected, Some(leadership.term())));
        assert!(present.missed >= 19, "{present:?}");
        leadership.resign().await;
        assert_eq!(next_of(EventKind::Released, &mut events).await.missed, 0);
    });
}

#[test]
fn set_events_include_added_names_and_final_releases() {
    run_program(async |process| {
        let set = Elections::builder(["a"]).name("shards").each(|each| each.identity("first"));
        let shards = set.start(&connect(&process)).unwrap();
        let mut events = shards.events();
        assert_eq!(next_of(EventKind::Elected, &mut events).await.election, "a");
        shards.set_names(["a", "b"]).unwrap();
        assert_eq!(next_of(EventKind::Elected, &mut events).await.election, "b");
        shards.end().await;
        let mut released = Vec::new();
        while let Some(event) = events.next().await {
            released.extend((event.kind == EventKind::Released).then_some(event.election));
        }
        released.sort();
        assert_eq!(released, ["a", "b"]);
    });
}
