//! Pauses for programs that use the library. They write no notes, and may take part in thousands of elections. So all
//! elections of a process share what one of them has read, and get no notifications. A leader hands over only when all
//! others must have read of the pause; otherwise one of them would lead for a moment.

use std::time::Duration;

use super::note_store::NoteStore;
use super::wishes::OperatorRequests;
use super::{FIRST_LOOK_TIMEOUTS, await_first_look, interval};
use crate::clock;
use crate::election::control::CandidateControl;
use crate::election::leadership::ElectionHandle;

/// Keeps a candidate from leading while its election is paused. Never returns.
///
/// To be called before the election begins, so that nobody leads in a pause.
pub(crate) fn follow_pauses(
    note_store: NoteStore,
    leadership: &ElectionHandle,
    control: &CandidateControl,
) -> impl Future<Output = ()> + Send + use<> {
    await_first_look(&note_store, control);
    let (leadership, control) = (leadership.clone(), control.clone());
    async move {
        let interval = interval(leadership.candidate_info().ttl);
        // How old a shared read may be.
        let age = interval / 2;
        let (mut wishes, mut tries, mut paused_since) = (OperatorRequests::default(), 0, None);
        loop {
            let is_informed = note_store.read_shared(&mut wishes, age).await;
            tries += u32::from(!is_informed);
            let now = clock::now().at;
            let pause = wishes.pause(&leadership.candidate_info().election, now);
            let ends = pause.as_ref().map(|(_, ends)| ends.observer_elapsed(now));
            paused_since = pause.as_ref().and(paused_since.or(Some(now)));
            let mut wait = interval;
            if let Some(since) = paused_since {
                control.defer(Duration::MAX);
                let notice = (interval + age).saturating_sub(now.observer_elapsed(since));
                match leadership.term(now) {
                    Some(term) if notice.is_zero() => control.hand_over(term),
                    Some(_) => wait = notice.min(interval),
                    None => {}
                }
            } else if is_informed || tries >= FIRST_LOOK_TIMEOUTS {
                control.defer(Duration::ZERO);
            } else {
                wait = note_store.timeout();
            }
            leadership.set_pause(pause.map(|(pause, _)| pause));
            tokio::time::sleep(ends.map_or(wait, |ends| ends.min(wait))).await;
        }
    }
}
