//! Findings about one server: its role, version, settings and speed.

use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_config::duration;
use quorate_proto::Timing;
use quorate_redis::Inspection;

use super::examine::ExaminedVoter;
use super::finding::{Findings, Topic};
use super::{access, address, certificates, witnesses};

/// A release series, such as 7.0.
type ReleaseSeries = (u32, u32);

/// The oldest Redis series that has all features that Quorate needs.
const MIN_SERIES: ReleaseSeries = (6, 2);
/// The oldest and the newest series that the tests run against; docs/operate/redis.md names the series in
/// between.
const TESTED_SERIES: [(&str, RangeInclusive<ReleaseSeries>); 2] =
    [("Redis", MIN_SERIES..=(8, 8)), ("Valkey", (8, 1)..=(9, 1))];
/// The clock offset above which a voter gets a warning. NTP keeps offsets well below this.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);
/// The use of memory or connections that is worth a warning, in per cent.
const USAGE_WARNING_PERCENT: u64 = 90;
/// How many round trips should fit into the voter timeout. An election takes two round trips, or three after
/// a race, and should rarely exceed the voter timeout.
const MIN_ROUND_TRIPS_PER_TIMEOUT: u32 = 3;

pub(super) fn check(voter: &ExaminedVoter, timing: &Timing, findings: &mut Findings<'_>) {
    if let Some(group) = &voter.group {
        witnesses::check(group, &voter.address, findings);
    }
    let inspection = match &voter.inspection {
        Ok(inspection) => inspection,
        Err(_) if voter.group.as_ref().is_some_and(|group| group.verdict.is_err()) => return,
        Err(error) => return access::report_voter_error(error, &voter.address, findings),
    };
    address::check(voter, findings);
    access::check_permissions(voter, inspection, findings);
    check_role(voter, findings);
    // Backups matter only with `trustServers: none`, because the other modes do not read the replication ID.
    if voter.poll.trust == quorate_proto::TrustServers::None {
        check_backlog_ttl(voter, inspection, findings);
    }
    check_version(voter, findings);
    check_eviction_policy(voter, findings);
    check_resources(voter, findings);
    check_latency(voter, inspection, timing, findings);
    check_clock_offset(voter, inspection, findings);
    certificates::check(inspection, findings);
}

fn check_role(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    if voter.info_field("role").is_some_and(|role| role != "master") {
        let primary = voter.info_field("master_host").unwrap_or("another server");
        findings.failure(
            Topic::Role,
            format!("a replica of {primary}"),
            "a replica takes no writes, and its data is a copy",
            "give the address of an independent primary",
        );
    }
}

/// Reports if a backup could look like data loss. `redis-cli --rdb` attaches as a replica, and the
/// replication ID changes when the backlog expires afterwards.
fn check_backlog_ttl(voter: &ExaminedVoter, inspection: &Inspection, findings: &mut Findings<'_>) {
    let has_backlog = voter.info_field("repl_backlog_active") != Some("0");
    let was_copied = voter.info_number("sync_full").is_some_and(|count| count > 0);
    let why = "a backup with redis-cli --rdb attaches as a replica; when the replication backlog ends some time later, the server \
               takes a new replication id, and the voter counts as having lost its data";
    let remedy = "CONFIG SET repl-backlog-ttl 0, and the same in the server's configuration; then only the first backup or replica \
                  after a start of the server counts as a loss of data, so if there are several voters, back them up one at a time";

    match inspection.backlog_ttl {
        Some(0) => {}
        Some(seconds) if was_copied => {
            let what =
                format!("repl-backlog-ttl is {seconds} s, and the server has had a backup or a replica");
            findings.warning(Topic::Role, what, why, remedy);
        }
        Some(seconds) => {
            findings.remark(Topic::Role, format!("repl-backlog-ttl is {seconds} s"), why, remedy);
        }
        // `repl-backlog-ttl` could not be read. But the replication backlog has expired, so the setting
        // cannot be 0 (never).
        None if was_copied && !has_backlog => {
            let what = "its replication backlog has ended after a backup or a replica";
            findings.warning(Topic::Role, what, why, remedy);
        }
        None => {}
    }
}

/// The product and version that the server reports, such as `Redis 7.0.15`.
pub(super) fn product_and_version(voter: &ExaminedVoter) -> Option<String> {
    let valkey = voter.info_field("valkey_version").map(|version| format!("Valkey {version}"));
    valkey.or_else(|| voter.info_field("redis_version").map(|version| format!("Redis {version}")))
}

/// Parses a text such as `Redis 7.0.15` into the product and the series (7, 0).
fn parse_series(server: &str) -> Option<(&str, ReleaseSeries)> {
    let (product, version) = server.split_once(' ')?;
    let mut numbers = version.split('.').map_while(|number| number.parse().ok());
    Some((product, (numbers.next()?, numbers.next()?)))
}

fn is_tested(product: &str, series: ReleaseSeries) -> bool {
    TESTED_SERIES.iter().any(|(tested, all)| *tested == product && all.contains(&series))
}

fn check_version(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let Some(server) = product_and_version(voter) else { return };
    let Some((product, series)) = parse_series(&server) else { return };
    if series < MIN_SERIES {
        findings.failure(
            Topic::Version,
            format!("{server} is too old"),
            "the scripts need Redis 6.2 or later",
            "upgrade the server",
        );
    } else if !is_tested(product, series) {
        let tested = TESTED_SERIES.map(|(product, all)| {
            let ((major, minor), (newest, its_minor)) = all.into_inner();
            format!("{product} {major}.{minor} to {newest}.{its_minor}")
        });
        findings.remark(
            Topic::Version,
            format!("{server} is not a version that Quorate is tested with"),
            "it most likely works, but has not been tried",
            &format!("choose {} to be sure", tested.join(" or ")),
        );
    }
}

fn check_eviction_policy(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let Some(policy) = voter.info_field("maxmemory_policy") else { return };
    let remedy = "CONFIG SET maxmemory-policy noeviction, and the same in the server's configuration";
    match policy.split('-').next() {
        Some("allkeys") => findings.failure(
            Topic::Eviction,
            format!("maxmemory-policy is {policy}"),
            "a full server may evict what it stores about all elections. Then it has to rejoin, and if a majority loses its data, a new epoch begins",
            remedy,
        ),
        Some("volatile") => findings.warning(
            Topic::Eviction,
            format!("maxmemory-policy is {policy}"),
            "a full server may evict the lease key, and Redlock clients then see no lock",
            remedy,
        ),
        _ => {}
    }
}

fn check_resources(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let failed = |name: &str| voter.info_field(name).is_some_and(|status| status == "err");
    if failed("rdb_last_bgsave_status")
        || failed("aof_last_write_status")
        || failed("aof_last_bgrewrite_status")
    {
        findings.warning(
            Topic::Persistence,
            "the last attempt to save failed",
            "a server that cannot save refuses writes by default (stop-writes-on-bgsave-error), and then does not vote",
            "free the disk, or run the voter without persistence, which an election does not need",
        );
    }

    let is_nearly_full = |used: &str, limit: &str| match (voter.info_number(used), voter.info_number(limit)) {
        (Some(used), Some(limit @ 1..)) => {
            used.saturating_mul(100) >= limit.saturating_mul(USAGE_WARNING_PERCENT)
        }
        _ => false,
    };
    if is_nearly_full("used_memory", "maxmemory") {
        findings.warning(
            Topic::Memory,
            format!("more than {USAGE_WARNING_PERCENT} % of maxmemory is used"),
            "Redis 6.2 does not vote when it is full, and any server may evict, if its policy lets it",
            "raise maxmemory, or give the voter a server of its own",
        );
    }

    if is_nearly_full("connected_clients", "maxclients") {
        findings.warning(
            Topic::Memory,
            format!("more than {USAGE_WARNING_PERCENT} % of all connections are taken"),
            "a candidate that cannot connect gets no vote",
            "raise maxclients, or close idle clients",
        );
    }
}

fn check_latency(
    voter: &ExaminedVoter,
    inspection: &Inspection,
    timing: &Timing,
    findings: &mut Findings<'_>,
) {
    let timeout = timing.voter_timeout;
    let limit = duration::format(timeout);
    let remedy =
        "raise timing.voterTimeout, with timing.ttl if need be, or move the voter closer to the candidates";

    match voter.round_trip {
        Some(took) if took > timing.slow_voter_timeout() => findings.failure(
            Topic::RoundTrip,
            format!("a round trip takes {}, and timing.voterTimeout is {limit}", format_milliseconds(took)),
            "candidates treat it as unreachable",
            remedy,
        ),
        Some(took) if took * MIN_ROUND_TRIPS_PER_TIMEOUT > timeout => findings.warning(
            Topic::RoundTrip,
            format!("a round trip takes {}, and timing.voterTimeout is {limit}", format_milliseconds(took)),
            "while other voters are quick enough, candidates treat it as unreachable whenever it exceeds that timeout",
            remedy,
        ),
        _ => {}
    }

    if voter.dns_lookup > timeout {
        findings.warning(
            Topic::Connection,
            format!(
                "the name service took {} to resolve the host name",
                format_milliseconds(voter.dns_lookup)
            ),
            "every new connection waits for the DNS lookup, and the voter does not vote meanwhile",
            "check the name service of this host, or give the voter's address in place of its name",
        );
    }

    let took = inspection.connect;
    if took > timeout {
        findings.warning(
            Topic::Connection,
            format!("connecting takes {}, and timing.voterTimeout is {limit}", format_milliseconds(took)),
            "after each loss of the connection the first requests fail",
            remedy,
        );
    }
}

fn check_clock_offset(voter: &ExaminedVoter, inspection: &Inspection, findings: &mut Findings<'_>) {
    let Some(offset_us) = inspection.clock_offset_us else { return };
    let size = Duration::from_micros(offset_us.unsigned_abs());
    // The measured clock offset may be wrong by half the round-trip time, so widen the tolerance.
    let tolerance = CLOCK_TOLERANCE + voter.round_trip.unwrap_or_default();
    if size > tolerance {
        let direction = if offset_us < 0 { "behind" } else { "ahead of" };
        findings.warning(
            Topic::Clock,
            format!("the clock is {} {direction} this host's", format_milliseconds(size)),
            "after a majority has lost its data, terms start from the clocks, and they grow only if the clocks are right",
            "run NTP on the voters and here",
        );
    }
}

fn format_milliseconds(duration: Duration) -> String {
    format!("{:.2} ms", duration.as_secs_f64() * 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_outside_tested_range_are_untested() {
        let is_tested = |server| parse_series(server).map(|(product, series)| is_tested(product, series));
        let servers =
            ["Redis 6.2.5", "Redis 8.0.0", "Redis 8.8.1", "Valkey 9.0.3", "Redis 8.10.0", "Valkey 8.0.1"];
        assert_eq!(servers.map(is_tested), [true, true, true, true, false, false].map(Some));
        assert_eq!(is_tested("Redis unstable"), None);
    }
}
