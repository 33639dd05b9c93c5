//! What `quorate resign` prints about all candidates of this host.

use std::io;
use std::time::Duration;

use quorate_admin::resign::{self, Host, HostReport, HostSurvey, ResignEvent, ResignReport};
use quorate_admin::wording::abbreviate_names;

use super::{ResignArguments, WAITING_MESSAGE, format_report, warn_of_leaderless};
use crate::cli::output::{self, OutputFormat};
use crate::cli::{Exit, block_on};

pub(super) fn resign_all(host: &Host, arguments: &ResignArguments) -> anyhow::Result<Exit> {
    let ResignArguments { stand_back, output: format, .. } = *arguments;
    let resigning =
        resign::resign_all(host, stand_back, |address, event| print_event(address, event, format));
    let report = match block_on(resigning)? {
        Ok(report) => report,
        Err(error) => return Ok(output::fail(&error, Exit::Failed)),
    };
    match format {
        OutputFormat::Json => output::print_json(&report)?,
        OutputFormat::Text => print_report(&report, stand_back)?,
    }
    warn_of_leaderless(&report.candidates, arguments);
    print_remaining_leaders(
        &report.left,
        "the process started after the request, or --for has expired. Run the command again with a longer --for",
    );
    Ok(if report.left.is_empty() { Exit::Success } else { Exit::Failed })
}

/// Prints the elections that this host still leads, ignoring the candidate at the address `resigned`.
pub(super) fn print_other_leaders(host: &Host, resigned: &str) -> anyhow::Result<()> {
    // The handover has succeeded, also if the other candidates cannot be listed.
    if let Ok(left) = block_on(resign::survey(host, &[resigned]))? {
        print_remaining_leaders(&left, "`quorate resign --all` hands over everything");
    }
    Ok(())
}

fn print_event(address: &str, event: ResignEvent<'_>, format: OutputFormat) -> io::Result<()> {
    match event {
        ResignEvent::Waiting => output::print_error(&format!("{address}: {WAITING_MESSAGE}")),
        ResignEvent::Stopping(explanation) => output::print_error(&format!("{address}: {explanation}")),
        ResignEvent::Resigned { .. } if format == OutputFormat::Json => {}
        ResignEvent::Resigned { explanation, .. } => output::print(&format!("{address}: {explanation}\n"))?,
    }
    Ok(())
}

fn print_report(HostReport { candidates, left }: &HostReport, cooldown: Duration) -> io::Result<()> {
    for report in candidates {
        let subject = match report {
            ResignReport::One(report) => format!("election {}", report.election),
            ResignReport::Several(report) => format!("the elections at {}", report.address),
        };
        for line in format_report(report).lines() {
            output::print(&format!("{subject}: {line}\n"))?;
        }
    }
    match (left.is_empty(), candidates.is_empty()) {
        (true, true) => output::print(
            "no quorate process runs on this host; one in a container with its own network is not seen from here\n",
        ),
        (true, false) if !cooldown.is_zero() => output::print("no candidate of this host leads any more\n"),
        _ => Ok(()),
    }
}

fn print_remaining_leaders(HostSurvey { still_leading, failures }: &HostSurvey, remedy: &str) {
    for failure in failures {
        output::print_error(&failure.error);
    }
    let mut names: Vec<_> = still_leading.iter().flat_map(|one| &one.elections).map(String::as_str).collect();
    names.sort_unstable();
    if !names.is_empty() {
        output::print_error(&format!("this host still leads {}; {remedy}", abbreviate_names(&names)));
    }
}
