//! The gauges about the work of a candidate. All but the duration of a stop need a command.

use quorate_proto::Moment;
use quorate_work_contract::WorkState;

use super::families::MetricResult;
use super::scrape::{Scrape, count_value};
use crate::state::handle::ElectionHandle;

#[rustfmt::skip]
pub(super) fn add_gauges(scrape: &Scrape<'_>, elections: &[ElectionHandle], now: Moment) -> MetricResult<()> {
    let read = |handle: &ElectionHandle| {
        let view = handle.view();
        let (state, lasted) = view.work_state_and_duration(now)?;
        // An alert pages for the time without ready work, and a start that the health check allows is no fault.
        let is_allowed = state == WorkState::Starting && lasted < view.work.start_allowance();
        Some((state, (state != WorkState::Ready && !is_allowed).then_some(lasted)))
    };
    let states: Vec<_> = elections.iter().filter_map(read).collect();
    let count = |state| count_value(states.iter().filter(|(one, _)| *one == state).count());
    let counts = WorkState::ALL.iter().map(|&state| (state.word(), count(state)));
    scrape.add_by("quorate_work_state", "state", counts, "The number of this candidate's elections whose work is in this state here; all 0 without a command")?;

    let not_ready = states.iter().filter_map(|(_, lasted)| *lasted).max().unwrap_or_default();
    let stopping = elections.iter().filter_map(|handle| handle.view().stopping_for(now)).max().unwrap_or_default();
    scrape.add(&[
        ("quorate_work_not_ready_seconds", not_ready.as_secs_f64(), "How long this leader's work has been in its current unready state; 0 on a standby, while the work is ready, and during a start that the health check allows"),
        ("quorate_stopping_seconds", stopping.as_secs_f64(), "How long this leader's work has been asked to stop without having stopped, the longest in a set; else 0"),
    ])
}
