//! The retry delay that the API server asks for in the header `Retry-After`.
//!
//! An overloaded API server gives the delay only in that header, with a plain-text body, and kube drops the
//! headers of errors. So a client layer records the delay, which applies to every request that fails before
//! it is over.

use std::sync::Arc;
use std::time::Duration;

use hyper::Response;
use hyper::header::RETRY_AFTER;
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::Moment;

use super::object::wall_time;

/// The time before which the API server wants no retries. Clones share this state.
#[derive(Clone, Default)]
pub(super) struct RetryAfter(Arc<Mutex<Option<Moment>>>);

/// The cap on `Retry-After`. An API server asks for seconds. A proxy that asks for hours must not keep
/// routing on a former leader for longer than the alert `GateFailing` waits.
pub(super) const MAX_WAIT: Duration = Duration::from_mins(5);

impl RetryAfter {
    pub(super) fn record<B>(&self, response: &Response<B>) {
        let header = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
        if let Some(wait) = header.and_then(|text| parse(text, wall_time())) {
            let end = clock::now().at.plus(wait.min(MAX_WAIT));
            let mut until = self.0.lock();
            *until = Some(until.map_or(end, |until| until.latest(end)));
        }
    }

    /// The remaining time of the requested delay.
    pub(super) fn remaining(&self) -> Option<Duration> {
        let until = (*self.0.lock())?;
        Some(until.observer_elapsed(clock::now().at)).filter(|remaining| !remaining.is_zero())
    }
}

/// Parses a `Retry-After` value: a number of seconds, or a date (RFC 9110 §10.2.3).
fn parse(text: &str, now: Timestamp) -> Option<Duration> {
    let date = || DateTimeParser::new().parse_timestamp(text).ok()?.duration_since(now).try_into().ok();
    text.parse().ok().map(Duration::from_secs).or_else(date)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    #[test]
    fn retry_after_parses_only_seconds_and_future_dates() {
        let seconds = |text| parse(text, "2026-01-02T03:04:05Z".parse().unwrap()).map(|wait| wait.as_secs());
        assert_eq!((seconds("7"), seconds("Fri, 02 Jan 2026 03:04:35 GMT")), (Some(7), Some(30)));
        for other in ["", "-1", "1.5", "soon", "Fri, 02 Jan 2026 03:04:00 GMT"] {
            assert_eq!(seconds(other), None, "{other}");
        }
    }

    #[test]
    fn retry_after_keeps_longest_delay_up_to_cap() {
        let retry_after = RetryAfter::default();
        assert_eq!(retry_after.remaining(), None);
        for seconds in [u64::MAX, 1] {
            retry_after.record(&Response::builder().header(RETRY_AFTER, seconds).body(()).unwrap());
        }
        assert!(
            retry_after
                .remaining()
                .is_some_and(|remaining| remaining > MAX_WAIT / 2 && remaining <= MAX_WAIT)
        );
    }
}
