//! `quorate resign`: ask a candidate to hand over, and report the next leader.

mod host;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use quorate_admin::resign::{
    Host, ResignError, ResignEvent, ResignReport, ResignTarget, SetResignReport, SingleResignReport, resign,
};
use quorate_admin::wording::abbreviate_names;
use quorate_config::duration;

use super::output::{OutputFormat, quoted};
use super::{Exit, block_on, output};

/// Ask a candidate to hand over leadership, and not to campaign for a while
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct ResignArguments {
    /// How long the candidate does not campaign afterwards, from 1s to 1h. 0 ends the wait of an earlier
    /// resign, and stops no work
    #[arg(long = "for", allow_hyphen_values = true, value_name = "DURATION", default_value = "30s", value_parser = parse_cooldown)]
    stand_back: Duration,
    /// The candidate's election; a candidate of another one is left alone
    /// [default: that of the configuration, if there is one]. Of several elections, the ones to hand over;
    /// repeat it for each [default: all]
    #[arg(long, value_name = "NAME")]
    election: Vec<String>,
    /// The same as --election
    #[arg(value_name = "ELECTION", value_parser = super::flags::parse_positional_name, conflicts_with_all = ["election", "all"])]
    name: Option<String>,
    /// Ask every quorate process on this host, whatever its elections and its port. This also stops cron jobs
    /// that are running
    #[arg(long, conflicts_with_all = ["election", "address"])]
    all: bool,
    /// The address of the candidate [default: this host, at the port of http.listen]
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_address)]
    address: Option<String>,
    /// The file with the candidate's token, to ask from another host
    /// [default, for a candidate on this host: http.resignTokenFile]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Messages for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[arg(
        short,
        long,
        help = "The YAML file [default: $QUORATE_CONFIG, else /etc/quorate/quorate.yaml if it is there]",
        value_name = "FILE"
    )]
    config: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  # all candidates of this host, before its maintenance
  quorate resign --all --for 10m

  # the maintenance is over: campaign again
  quorate resign --all --for 0

  # the configured election; also lists what else this host still leads
  quorate resign

  # only some of a candidate's elections
  quorate resign --election shard-7 --election=shard-{10..19}

  # in a pod
  kubectl exec orders-7c9f-x2x4v -- /quorate resign

  # a candidate on another host, whose http.resignTokenFile holds this token
  quorate resign --address 10.1.2.3:9797 --token-file token

  # the same without this program
  curl -X POST 'http://localhost:9797/resign?election=orders&forMs=30000'

The leader stops its work, and releases the lease. If there is no other candidate, nobody leads. A standby also stops \
campaigning for the given time. Of several waits, the longest applies.

Exits with 0 when the candidate does not lead any more, and with 1 if it refuses, does not respond, or belongs to another election. \
With --all it exits with 0 when nothing leads on this host any more. With --for 0 it exits with 0 when the wait has ended.";

const WAITING_MESSAGE: &str = "no answer yet: waiting until the work has stopped and the lease is released";

/// The range of `--for` that candidates accept.
const COOLDOWN_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_hours(1));

fn parse_cooldown(text: &str) -> Result<Duration, String> {
    let (shortest, longest) = COOLDOWN_RANGE;
    let requested = duration::parse(text)
        .filter(|requested| requested.is_zero() || (shortest..=longest).contains(requested));
    requested.ok_or_else(|| {
        "give a duration from 1s to 1h, with its unit, as 30s or 1m30s; or 0 to campaign again now".to_owned()
    })
}

fn parse_address(text: &str) -> Result<String, String> {
    let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    let is_host = |host: &str| {
        let is_v6 = host.starts_with('[') && host.ends_with(']');
        !host.is_empty() && (is_v6 || !host.contains([':', '/', '@', ' ']))
    };
    match text.rsplit_once(':') {
        Some((host, port)) if is_host(host) && is_port(port) => Ok(text.to_owned()),
        _ => Err("give host and port, as localhost:9797 or [::1]:9797".to_owned()),
    }
}

pub(super) fn execute(arguments: &ResignArguments) -> anyhow::Result<Exit> {
    let ResignArguments { stand_back, election, name, all, address, token_file, output: format, config } =
        arguments;
    let election = if name.is_some() { name.as_slice() } else { election };
    if *all {
        return match Host::new(config.clone(), token_file.as_deref()) {
            Ok(host) => host::resign_all(&host, arguments),
            Err(error) => Ok(output::fail(&error, Exit::Configuration)),
        };
    }

    let target = match address {
        Some(address) => ResignTarget::at(address.clone(), election, token_file.as_deref()),
        None => ResignTarget::local(config.clone(), election, token_file.as_deref()),
    };
    let target = match target {
        Ok(target) => target,
        Err(error) => return Ok(output::fail(&error, Exit::Configuration)),
    };

    let is_chosen = address.is_some() || !election.is_empty() || config.is_some() && target.has_port();
    // A user who names no candidate may expect the whole host to resign, so list the remaining leaders
    // afterwards.
    let host = (!is_chosen && !stand_back.is_zero()).then(|| target.host());
    let report = match block_on(resign(target, *stand_back, |event| print_event(event, *format)))? {
        Ok(report) => report,
        Err(error @ (ResignError::CandidateMismatch { .. } | ResignError::UnknownElection { .. }))
            if stand_back.is_zero() =>
        {
            let hint = "If the client of an agent has left its election, end the wait with --all or --address, without a name";
            return Ok(output::fail(&format!("{error}\n{hint}"), Exit::Failed));
        }
        Err(error) => return Ok(output::fail(&error, Exit::Failed)),
    };

    match format {
        OutputFormat::Json => output::print_json(&report)?,
        OutputFormat::Text => output::print(&format_report(&report))?,
    }
    warn_of_leaderless(std::slice::from_ref(&report), arguments);
    if let Some(host) = host {
        host::print_other_leaders(&host, report.address())?;
    }

    Ok(Exit::Success)
}

fn warn_of_leaderless(reports: &[ResignReport], arguments: &ResignArguments) {
    let names: BTreeSet<_> = reports.iter().flat_map(ResignReport::leaderless).map(String::as_str).collect();
    if !names.is_empty() {
        output::print_error(&format!(
            "warning: no candidate has taken over {}, so the work may stay stopped until --for expires.\n\
             To end the wait of a host whose maintenance is over, ask that host like this: {}",
            abbreviate_names(&Vec::from_iter(names)),
            undo_command(arguments)
        ));
    }
}

/// The command that ends the wait which these arguments begin.
fn undo_command(arguments: &ResignArguments) -> String {
    let ResignArguments { stand_back: _, election, name, all, address, token_file, output: _, config } =
        arguments;
    let flag = |name: &str, value: &str| format!("--{name} {}", quoted(value));
    let mut words = vec!["quorate resign --for 0".to_owned()];
    words.extend(all.then(|| "--all".to_owned()));
    words.extend(election.iter().chain(name).map(|name| flag("election", name)));
    words.extend(address.iter().map(|address| flag("address", address)));
    words.extend(token_file.iter().map(|file| flag("token-file", &file.to_string_lossy())));
    words.extend(config.iter().map(|file| flag("config", &file.to_string_lossy())));
    words.join(" ")
}

fn print_event(event: ResignEvent<'_>, format: OutputFormat) -> io::Result<()> {
    match event {
        ResignEvent::Waiting => output::print_error(WAITING_MESSAGE),
        ResignEvent::Stopping(explanation) => output::print_error(explanation),
        ResignEvent::Resigned { .. } if format == OutputFormat::Json => {}
        ResignEvent::Resigned { election: Some(election), explanation } => {
            output::print(&format!("election {election}: {explanation}\n"))?;
        }
        ResignEvent::Resigned { election: None, explanation } => output::print_line(explanation)?,
    }
    Ok(())
}

/// Describes the leaders after the handover.
fn format_report(report: &ResignReport) -> String {
    match report {
        ResignReport::One(report) => format_single_report(report),
        ResignReport::Several(report) => format_set_report(report),
    }
}

fn format_single_report(report: &SingleResignReport) -> String {
    match report.leader.as_ref().zip(report.took_ms) {
        Some((next, ms)) => format!("{} leads term {}, seen after {ms} ms\n", next.name(), next.term),
        None if report.released.is_some() => "nobody leads yet; is there another candidate?\n".to_owned(),
        None => String::new(),
    }
}

fn format_set_report(report: &SetResignReport) -> String {
    let mut shares: BTreeMap<String, usize> = BTreeMap::new();
    for leader in report.elections.iter().filter_map(|one| one.leader.as_ref()) {
        *shares.entry(leader.name()).or_default() += 1;
    }
    let mut text = String::new();
    // Writing to a string cannot fail.
    for (name, count) in shares {
        let _ = writeln!(text, "{name} leads {count} of them");
    }
    let without = report.elections.iter().filter(|one| one.leader.is_none());
    let without: Vec<_> = without.map(|one| one.election.as_str()).collect();
    if !without.is_empty() {
        let _ =
            writeln!(text, "nobody leads {} yet; is there another candidate?", abbreviate_names(&without));
    }
    text
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn address_flag_requires_host_and_port() {
        for good in ["localhost:9797", "10.1.2.3:1", "[::1]:9797", "orders-0.orders:65535"] {
            assert_eq!(parse_address(good).unwrap(), good);
        }
        for bad in ["", "localhost", ":9797", "host:0", "host:65536", "http://host:9797", "::1:9797", "a@b:1"]
        {
            assert!(parse_address(bad).is_err(), "{bad}");
        }
    }
}
