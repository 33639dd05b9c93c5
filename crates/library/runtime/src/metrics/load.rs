//! The series of admission control, which describe the whole process and so have no labels.

use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{Gauge, IntCounter};

use crate::admission::{Admission, Load};

/// Sums the load of all admission controllers. Returns no series if `all` is empty.
#[expect(clippy::cast_precision_loss, reason = "the numbers are far below 2⁵³")]
pub(super) fn families(all: &[Admission]) -> prometheus::Result<Vec<MetricFamily>> {
    if all.is_empty() {
        return Ok(Vec::new());
    }
    let queued = Gauge::new(
        "quorate_admission_queued",
        "The number of candidates and requests for locks that wait in this process for a permit to ask the voters",
    )?;
    let window = Gauge::new("quorate_admission_window", "How many candidates may ask the voters at a time")?;
    let refusals = IntCounter::new(
        "quorate_admission_refusals_total",
        "Requests for locks that this process refused, because too many were open or their wait ended in its queue",
    )?;
    for Load { queued: waiting, window: size, refused, .. } in all.iter().map(Admission::load) {
        queued.add(waiting as f64);
        window.add(size as f64);
        refusals.inc_by(refused);
    }
    Ok([queued.collect(), refusals.collect(), window.collect()].concat())
}
