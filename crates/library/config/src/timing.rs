//! Reads the durations, which derive from the TTL unless they are given. [`quorate_validation::timing`] has
//! the rules.

use std::time::Duration;

use quorate_proto::{DEFAULT_TTL, Timing, leader_validity};
use quorate_validation::timing::{
    Bounds, DRAIN_TIMEOUT, ElectionTiming, FENCE_MARGIN, OBSERVE_INTERVAL, RENEW_INTERVAL, STOP_GRACE, TTL,
    VOTER_TIMEOUT, is_valid_ttl,
};

use super::duration;
use super::problem::{Origin, Problem};
use super::validator::Validator;
use super::values::SourcedValue;

/// The values of `timing.preset`, each with the TTL that it stands for.
const PRESETS: [(&str, Duration); 3] =
    [("fast", Duration::from_secs(5)), ("lan", DEFAULT_TTL), ("regions", Duration::from_secs(30))];

/// The configured durations. `None` if a problem was recorded.
pub(super) fn validate(validator: &mut Validator<'_>) -> Option<ElectionTiming> {
    let known = ttl(validator);
    // Without a valid TTL, the other durations are still checked as far as possible.
    let ttl = known.unwrap_or(*TTL.end());
    let derived = ElectionTiming::from_ttl(ttl);

    let mut within = |key, default, bounds: Bounds| {
        let range = bounds.at(ttl);
        let mut max = format!("{} of timing.ttl", bounds.max.word());
        if known.is_some() {
            max = format!("{} ({max})", duration::format(*range.end()));
        }
        validator.duration(key, default, range, &format!("{} to {max}", duration::format(bounds.min)))
    };

    let core = derived.core;
    let renew_interval = within("timing.renewInterval", core.renew_interval, RENEW_INTERVAL);
    let observe_interval = within("timing.observeInterval", core.observe_interval, OBSERVE_INTERVAL);
    let voter_timeout = within("timing.voterTimeout", core.voter_timeout, VOTER_TIMEOUT);
    let stop_grace = within("timing.stopGrace", derived.stop_grace, STOP_GRACE);
    let fence_margin = within("timing.fenceMargin", derived.fence_margin, FENCE_MARGIN);
    let allowed = format!("{} to 1h", duration::format(*DRAIN_TIMEOUT.start()));
    let drain_timeout =
        validator.duration("timing.drainTimeout", derived.drain_timeout, DRAIN_TIMEOUT, &allowed);

    let timing = ElectionTiming {
        core: Timing {
            ttl: known?,
            renew_interval: renew_interval?,
            observe_interval: observe_interval?,
            standby_interval: observe_interval?,
            voter_timeout: voter_timeout?,
            phase: Duration::ZERO,
        },
        stop_grace: stop_grace?,
        fence_margin: fence_margin?,
        drain_timeout: drain_timeout?,
    };

    let checked = check_renewal_margin(&timing, |key| validator.raw_value(key));
    validator.record(checked).map(|()| timing.with_frequent_enough_polls())
}

/// The TTL from `timing.ttl` or from `timing.preset`. The source with the higher precedence wins. Within one
/// source, `timing.ttl` wins.
fn ttl(validator: &mut Validator<'_>) -> Option<Duration> {
    let preset = validator.one_of("timing.preset", DEFAULT_TTL, &PRESETS)?;
    let preset_wins = match (validator.raw_value("timing.preset"), validator.raw_value("timing.ttl")) {
        (Some(preset), Some(ttl)) => preset.origin.overrides(&ttl.origin),
        (_, None) => true,
        (None, Some(_)) => false,
    };
    if preset_wins {
        return Some(preset);
    }
    let ttl = validator.duration("timing.ttl", DEFAULT_TTL, TTL, "1s to 10m")?;
    if is_valid_ttl(ttl) {
        return Some(ttl);
    }
    validator.refuse(
        "timing.ttl",
        "must be whole milliseconds from 1s to 10m",
        "the voters store the TTL in milliseconds",
    );
    None
}

/// Checks that the durations tolerate one missed renewal. `raw_value` returns the raw value of a key, so that
/// the message can name its origin.
fn check_renewal_margin<'a>(
    timing: &ElectionTiming,
    raw_value: impl Fn(&str) -> Option<&'a SourcedValue>,
) -> Result<(), Problem> {
    if timing.survives_missed_renewal() {
        return Ok(());
    }

    let ElectionTiming { core, stop_grace, fence_margin, drain_timeout: _ } = *timing;
    let clock_margin = core.ttl.saturating_sub(leader_validity(core.ttl));
    let shown = |key: &str, value: Duration| {
        let value = duration::format(value);
        match raw_value(key).map(|entry| &entry.origin) {
            None => format!("{key} ({value}, derived)"),
            Some(place @ Origin::File { .. }) => format!("{key} ({value}, {place})"),
            Some(name) => format!("{name} ({value})"),
        }
    };

    let rule = format!(
        "leaves no room for one missed renewal, because 2 × {} + {} + {} + {} + the clocks' margin ({}) make {}, which \
         must be less than {}",
        shown("timing.renewInterval", core.renew_interval),
        shown("timing.voterTimeout", core.voter_timeout),
        shown("timing.stopGrace", stop_grace),
        shown("timing.fenceMargin", fence_margin),
        duration::format(clock_margin),
        duration::format(timing.required_ttl()),
        shown("timing.ttl", core.ttl),
    );
    let remedy = "raise timing.ttl, or lower or remove the others, which are then derived from it";
    Err(Problem::new("timing", rule, remedy))
}
