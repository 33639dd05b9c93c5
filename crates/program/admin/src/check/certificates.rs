//! Findings about certificates that expire soon.

use std::time::Duration;

use quorate_config::duration;
use quorate_redis::Inspection;

use super::finding::{Findings, Severity, Topic};

const DAY_SECONDS: u64 = 86_400;
/// How early an expiry is reported. Leaves time for a manual renewal.
const EXPIRY_NOTICE_PERIOD: Duration = Duration::from_secs(30 * DAY_SECONDS);
/// A certificate gets a warning only in the last `1 / WARNING_LIFETIME_DIVISOR` of its lifetime. Automatic
/// renewals happen earlier, so short-lived certificates pass `--strict`.
const WARNING_LIFETIME_DIVISOR: u32 = 8;

pub(super) fn check(inspection: &Inspection, findings: &mut Findings<'_>) {
    let server_remedy = "renew it, and let the server load it: CONFIG SET tls-cert-file FILE. A voter of the chart loads its \
                     Secret by itself, or logs why not";
    let client_remedy = "renew it; candidates read the file for each new connection";
    for (name, validity, remedy) in [
        ("the server's certificate", inspection.server_certificate, server_remedy),
        ("the certificate in tls.certFile", inspection.client_certificate, client_remedy),
    ] {
        let Some(validity) = validity.filter(|validity| validity.remaining() < EXPIRY_NOTICE_PERIOD) else {
            continue;
        };
        let remaining = validity.remaining();
        let is_overdue =
            remaining < validity.not_after.saturating_sub(validity.not_before) / WARNING_LIFETIME_DIVISOR;
        findings.add(
            if is_overdue { Severity::Warning } else { Severity::Remark },
            Topic::Connection,
            format!("{name} expires in {}", format_rough_duration(remaining)),
            "open connections keep working after a certificate expires, so no error appears until a candidate \
             restarts and cannot connect",
            remedy,
        );
    }
}

fn format_rough_duration(time: Duration) -> String {
    match time.as_secs() / DAY_SECONDS {
        0 | 1 => duration::format(Duration::from_mins(time.as_secs().div_ceil(60))),
        days => format!("{days} days"),
    }
}
