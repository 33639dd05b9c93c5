//! The table of the figures of all parts.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use anyhow::{Context, Result};

use crate::figure::{CutOff, Line, LockFigure, Quantity, Ratio, WaiterFigure};
use crate::ratios::print_ratios;

/// The lines of all parts, from the standard input.
pub fn read_lines() -> Result<Vec<Line>> {
    let parse = |line: io::Result<String>| {
        let line = line?;
        serde_json::from_str(&line).with_context(|| format!("not a line of ours: {line}"))
    };
    io::stdin().lock().lines().map(parse).collect()
}

/// Reads the parts' lines and prints the table for people: figures, then notes, then single values and ratios.
pub fn print_table() -> Result<()> {
    let mut notes = Vec::new();
    let mut locks = Vec::new();
    let mut ratios = Vec::new();
    let mut cuts = Vec::new();
    let mut quantities = Vec::new();
    let mut figures = Vec::new();
    let mut waiters = Vec::new();
    println!(
        "{:<58} {:>7} {:>9} {:>9} {:>9} {:>9}   p50 of fifths",
        "", "samples", "min ms", "p50 ms", "p99 ms", "max ms"
    );
    for line in read_lines()? {
        match line {
            Line::Figure(figure) => {
                let (low, high) = figure.p50_of_slices_ms;
                println!(
                    "{:<58} {:>7} {:>9.3} {:>9.3} {:>9.3} {:>9.3}   {low:.3} to {high:.3}",
                    figure.what, figure.samples, figure.min_ms, figure.p50_ms, figure.p99_ms, figure.max_ms
                );
                figures.push(figure);
            }
            Line::Locks(figure) => locks.push(figure),
            Line::Ratio(ratio) => ratios.push(ratio),
            Line::Waiters(figure) => waiters.push(figure),
            Line::CutOff(cut) => cuts.push(cut),
            Line::Quantity(quantity) => quantities.push(quantity),
            Line::Note(note) => notes.push(note),
        }
    }
    println!();
    for note in notes {
        println!("  {note}");
    }
    let locks = medians(
        locks,
        |one| (one.round_trip_ms, one.names, one.at_once, one.who.clone()),
        |one| one.per_second,
    );
    let waiters = medians(waiters, |one| (one.round_trip_ms, one.who.clone()), |one| one.gap_p50_ms);
    print_locks(&locks);
    print_lock_ratios(&ratios);
    print_waiters(&waiters);
    print_cuts(&cuts);
    println!();
    for Quantity { what, measured, unit } in &quantities {
        println!("{what:<92} {measured:>12.3} {unit}");
    }
    print_ratios(&figures, &locks, &waiters);
    Ok(())
}

/// Of the runs with the same `key`, keeps the one with the median `value`. Sorts by the key, so that comparable rows are together.
fn medians<T, K: Ord>(mut runs: Vec<T>, key: impl Fn(&T) -> K, value: impl Fn(&T) -> f64) -> Vec<T> {
    runs.sort_by(|one, other| value(one).total_cmp(&value(other)));
    let mut by_key: BTreeMap<K, Vec<T>> = BTreeMap::new();
    for run in runs {
        by_key.entry(key(&run)).or_default().push(run);
    }
    by_key.into_values().map(|mut runs| runs.swap_remove(runs.len() / 2)).collect()
}

fn print_locks(figures: &[LockFigure]) {
    if !figures.is_empty() {
        println!(
            "\n{:<32} {:>7} {:>7} {:>7} {:>9} {:>7} {:>19} {:>19} {:>24}",
            "free locks: the median turn",
            "names",
            "away ms",
            "at once",
            "a second",
            "failed",
            "take p50, p99 ms",
            "release p50, p99",
            "cpu ms: client, servers"
        );
    }
    let mut lacking = BTreeMap::new();
    for figure in figures {
        let LockFigure {
            who,
            round_trip_ms,
            names,
            at_once,
            per_second,
            failed,
            client_cpu_ms,
            servers_cpu_ms,
            take_p50_ms,
            take_p99_ms,
            release_p50_ms,
            release_p99_ms,
            lacks,
        } = figure;
        println!(
            "{who:<32} {names:>7} {round_trip_ms:>7} {at_once:>7} {per_second:>9.0} {failed:>7} {take_p50_ms:>9.2} \
             {take_p99_ms:>9.2} {release_p50_ms:>9.2} {release_p99_ms:>9.2} {client_cpu_ms:>15.3} {servers_cpu_ms:>8.3}"
        );
        lacking.insert(who, lacks);
    }
    for (who, lacks) in lacking.into_iter().filter(|(_, lacks)| !lacks.is_empty()) {
        println!("  {who} does not promise {lacks}");
    }
}

fn print_lock_ratios(ratios: &[Ratio]) {
    if !ratios.is_empty() {
        println!(
            "\n{:<66} {:>7} {:>7} {:>7} {:>6} {:>7}   its interval",
            "locks a second, turn by turn", "names", "away ms", "at once", "turns", "median"
        );
    }
    for ratio in ratios {
        let Ratio { ours, theirs, round_trip_ms, names, at_once, turns, median, interval, confidence } =
            ratio;
        let what = format!("{ours} ÷ {theirs}");
        let (low, high) = interval;
        let percent = confidence * 100.0;
        println!(
            "{what:<66} {names:>7} {round_trip_ms:>7} {at_once:>7} {turns:>6} {median:>7.2}   \
             {low:.2} to {high:.2} ({percent:.0} %)"
        );
    }
}

fn print_waiters(figures: &[WaiterFigure]) {
    if !figures.is_empty() {
        println!(
            "\n{:<20} {:>7} {:>7} {:>19} {:>9} {:>24}",
            "waiters for one lock",
            "away ms",
            "turns",
            "gap p50, p99 ms",
            "fairness",
            "cpu ms: clients, servers"
        );
    }
    for figure in figures {
        let WaiterFigure {
            who,
            round_trip_ms,
            turns,
            gap_p50_ms,
            gap_p99_ms,
            fairness,
            client_cpu_ms,
            servers_cpu_ms,
        } = figure;
        println!(
            "{who:<20} {round_trip_ms:>7} {turns:>7} {gap_p50_ms:>9.2} {gap_p99_ms:>9.2} {fairness:>9.2} \
             {client_cpu_ms:>15.3} {servers_cpu_ms:>8.3}"
        );
    }
}

fn print_cuts(cuts: &[CutOff]) {
    if !cuts.is_empty() {
        println!(
            "\n{:<24} {:>8} {:>7} {:>10} {:>15} {:>14} {:>12}",
            "command, network cut",
            "cut",
            "trials",
            "it ends, s",
            "its wrapper, s",
            "next begins, s",
            "both run, s"
        );
    }
    for cut in cuts {
        let CutOff { who, cut, trials, first_ends_s, wrapper_ends_s, next_begins_s, both_run_s, watched_s } =
            cut;
        let ends =
            |seconds: &Option<f64>| seconds.map_or("runs on".to_owned(), |seconds| format!("{seconds:.1}"));
        let first = ends(first_ends_s);
        let wrapper = ends(wrapper_ends_s);
        let both = both_run_s.map_or(format!("> {watched_s}"), |seconds| format!("{seconds:.1}"));
        println!("{who:<24} {cut:>8} {trials:>7} {first:>10} {wrapper:>15} {next_begins_s:>14.1} {both:>12}");
    }
}
