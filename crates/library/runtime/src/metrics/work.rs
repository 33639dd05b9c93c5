//! The series about the work of a candidate. All but the duration of a stop need a command.

use prometheus::Gauge;
use quorate_proto::Moment;
use quorate_work_contract::WorkState;

use super::elections::count;
use super::families::Families;
use super::series::{MetricResult, bool_value};
use crate::state::handle::ElectionHandle;

pub(super) struct WorkSeries {
    states: Vec<(WorkState, Gauge)>,
    not_ready: Gauge,
    stopping: Gauge,
    revision_failed: Gauge,
}

impl WorkSeries {
    pub(super) fn new(families: &Families, election: &str) -> MetricResult<Self> {
        let state = |&state: &WorkState| {
            Ok((state, families.work_state.get_metric_with_label_values(&[election, state.word()])?))
        };
        Ok(Self {
            states: WorkState::ALL.iter().map(state).collect::<MetricResult<_>>()?,
            not_ready: families.work_not_ready.get_metric_with_label_values(&[election])?,
            stopping: families.stopping.get_metric_with_label_values(&[election])?,
            revision_failed: families.revision_failed.get_metric_with_label_values(&[election])?,
        })
    }

    pub(super) fn set_revision(&self, has_failed: bool) {
        self.revision_failed.set(bool_value(has_failed));
    }

    pub(super) fn update_gauges(&self, elections: &[ElectionHandle], now: Moment) {
        let read = |handle: &ElectionHandle| {
            let view = handle.view();
            let (state, lasted) = view.work_state_and_duration(now)?;
            // An alert pages for the time without ready work, and a start that the health check allows is no fault.
            let is_allowed = state == WorkState::Starting && lasted < view.work.start_allowance();
            Some((state, (state != WorkState::Ready && !is_allowed).then_some(lasted)))
        };
        let states: Vec<_> = elections.iter().filter_map(read).collect();
        for (state, series) in &self.states {
            series.set(count(states.iter().filter(|(one, _)| one == state).count()));
        }
        let not_ready = states.iter().filter_map(|(_, lasted)| *lasted);
        self.not_ready.set(not_ready.max().unwrap_or_default().as_secs_f64());
        let stopping = elections.iter().filter_map(|handle| handle.view().stopping_for(now));
        self.stopping.set(stopping.max().unwrap_or_default().as_secs_f64());
    }
}
