//! Streams of election events, for logs, dashboards and other parts of a program that only observe elections.

use std::fmt;
use std::future::ready;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream, Stream, StreamExt};
use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{
    ElectionEvent, ElectionEventKind, ElectionHandle, ElectionProgress, EventReason, Leader,
};
use quorate_steering::Directory;
use serde::Serialize;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, watch};

/// A stream of the events of an election or a set. The program `quorate` serves the same events on `/watch`.
///
/// Read the events with [`next`](Self::next), or as a `Stream` of the crate `futures`.
///
/// For each election the first event is its present state. An election keeps 16 events for a reader, and
/// never waits for a reader. A reader that falls further behind gets the present state instead, with the
/// number of events that it has [`missed`](Event::missed).
///
/// An event may be outdated when it is read. To decide whether work may run, check the
/// [`Leadership`](crate::Leadership).
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// # let mut election = quorate::Election::builder("orders").start(&voters)?;
/// # let leadership = election.campaign().await?;
/// use quorate::EventKind;
///
/// let mut events = election.observer().events();
/// # leadership.resign().await;
/// # election.end().await;
/// while let Some(event) = events.next().await {
///     match event.kind {
///         EventKind::Elected => println!("leading in term {:?}", event.term),
///         EventKind::Lost => eprintln!("lost the lease: {:?}", event.reason),
///         _ => {}
///     }
/// }
/// # Ok(()) });
/// ```
#[must_use]
pub struct Events {
    stream: BoxStream<'static, Event>,
}

/// A change in an election, or its present state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Event {
    /// The name of the election.
    pub election: String,
    /// The kind of change that the event reports.
    pub kind: EventKind,
    /// The term of the leadership that the event concerns.
    pub term: Option<Term>,
    /// The reason for the event, as the HTTP endpoint `/watch` names it, such as `expired` or `resigned`.
    pub reason: Option<&'static str>,
    /// Who leads now, as far as this candidate knows.
    pub leader: Option<Leader>,
    /// How many events of this election the reader has missed before this one.
    pub missed: u64,
}

/// What happened in an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum EventKind {
    /// This candidate leads.
    Elected,
    /// This candidate still leads, but its work must stop.
    Jeopardy,
    /// A renewal has succeeded, so the leadership is no longer in jeopardy.
    Safe,
    /// This candidate lost its leadership.
    Lost,
    /// This candidate released its leadership.
    Released,
    /// Another candidate leads, or nobody does.
    LeaderChanged,
}

/// One reader's subscription to the events of one election.
struct Subscription {
    handle: ElectionHandle,
    events: broadcast::Receiver<ElectionEvent>,
    /// Closed when the election's task has ended.
    progress: watch::Receiver<ElectionProgress>,
    last_id: u64,
}

impl Events {
    pub(super) fn for_election(
        handle: &ElectionHandle,
        progress: &watch::Receiver<ElectionProgress>,
    ) -> Self {
        let (present, events) = handle.watch(clock::now().at);
        let mut subscription =
            Subscription { handle: handle.clone(), events, progress: progress.clone(), last_id: present.id };
        let present = subscription.event(present, 0);
        let later = stream::unfold(subscription, |mut subscription| async move {
            Some((subscription.next().await?, subscription))
        });
        Self { stream: stream::once(ready(present)).chain(later).fuse().boxed() }
    }

    pub(super) fn for_set(directory: &Directory) -> Self {
        let all = directory.follow(|entry| Self::for_election(&entry.handle, &entry.progress).stream);
        Self { stream: all.fuse().boxed() }
    }

    /// Waits for the next event; `None` after the last one of an election or a set that has ended. Dropping
    /// the future loses nothing.
    pub async fn next(&mut self) -> Option<Event> {
        self.stream.next().await
    }
}

impl Stream for Events {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Event>> {
        self.stream.poll_next_unpin(context)
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Events").finish_non_exhaustive()
    }
}

impl EventKind {
    fn of(kind: ElectionEventKind) -> Self {
        match kind {
            ElectionEventKind::Elected => Self::Elected,
            ElectionEventKind::Jeopardy => Self::Jeopardy,
            ElectionEventKind::Safe => Self::Safe,
            ElectionEventKind::Lost => Self::Lost,
            ElectionEventKind::Released => Self::Released,
            ElectionEventKind::LeaderChanged => Self::LeaderChanged,
        }
    }
}

impl Subscription {
    async fn next(&mut self) -> Option<Event> {
        let received = tokio::select! {
            received = self.events.recv() => Some(received),
            _ = self.progress.wait_for(|_| false) => None,
        };
        let received = match received {
            Some(received) => received,
            None if self.events.is_empty() => return None,
            None => self.events.recv().await,
        };
        match received {
            Ok(event) => Some(self.event(event, 0)),
            Err(RecvError::Lagged(_)) => {
                let present;
                (present, self.events) = self.handle.watch(clock::now().at);
                let missed = present.id - self.last_id;
                Some(self.event(present, missed))
            }
            Err(RecvError::Closed) => None,
        }
    }

    fn event(&mut self, event: ElectionEvent, missed: u64) -> Event {
        let ElectionEvent { id, kind, term, validity_remaining_ms: _, reason, leader, ended: _ } = event;
        self.last_id = id;
        let election = self.handle.candidate_info().election.clone();
        let reason = reason.map(EventReason::word);
        Event { election, kind: EventKind::of(kind), term, reason, leader, missed }
    }
}
