//! The series about the work of a candidate with a command.

use std::sync::Arc;

use prometheus::Gauge;
use quorate_proto::Moment;

use super::elections::count;
use super::families::Families;
use super::series::{MetricResult, bool_value};
use crate::{ElectionView, WorkState};

pub(super) struct WorkSeries {
    states: Vec<(WorkState, Gauge)>,
    not_ready: Gauge,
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
            revision_failed: families.revision_failed.get_metric_with_label_values(&[election])?,
        })
    }

    pub(super) fn set_revision(&self, has_failed: bool) {
        self.revision_failed.set(bool_value(has_failed));
    }

    pub(super) fn update_gauges(&self, elections: &[Arc<ElectionView>], now: Moment) {
        let states: Vec<_> = elections.iter().filter_map(|view| view.work_state(now)).collect();
        for (state, series) in &self.states {
            series.set(count(states.iter().filter(|one| *one == state).count()));
        }
        let not_ready = elections.iter().filter_map(|view| match view.work_state_and_duration(now)? {
            (WorkState::Ready, _) => None,
            // An alert pages for this series, and a start that the health check allows is no fault.
            (WorkState::Starting, lasted) if lasted < view.work.start_allowance() => None,
            (_, lasted) => Some(lasted),
        });
        self.not_ready.set(not_ready.max().unwrap_or_default().as_secs_f64());
    }
}
