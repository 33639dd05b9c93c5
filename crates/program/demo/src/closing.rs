//! The end of the demo: a timeline of the leaders, and a table of what was promised and seen.

use std::io;
use std::time::Duration;

use quorate_host::style::Mark;

use super::cluster::NAMES;
use super::leadership_log::{Incarnation, LeadershipLog, ObservedTerm};
use super::printer::{Printer, Row, WIDTH};

/// The width of a timeline bar: the line width minus the name column.
const BAR_WIDTH: usize = WIDTH - 10;
const WHAT_WIDTH: usize = 38;
const PROMISED_WIDTH: usize = 24;

/// Prints a timeline of the leaders. A cell is full if its candidate was seen leading in any part of it, a
/// dot if only its process was running, and empty otherwise.
pub(super) fn timeline(printer: &mut Printer, leaderships: &LeadershipLog) -> io::Result<()> {
    let begun = leaderships.incarnations.iter().map(|incarnation| incarnation.from).min().unwrap_or_default();
    let end = leaderships.incarnations.iter().map(|incarnation| incarnation.to).max().unwrap_or_default();
    let whole = end.saturating_sub(begun).max(Duration::from_millis(1));
    let cell = |at: Duration| {
        let share = at.saturating_sub(begun).as_secs_f64() / whole.as_secs_f64();
        // `share` is between 0 and 1, so the cast cannot overflow or lose a sign.
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to BAR_WIDTH")]
        let cell = (share * bar_width()) as usize;
        cell.min(BAR_WIDTH - 1)
    };
    printer.line(&format!(
        "\n  {}",
        printer.paint.on(&format!("Who led, over {:.0} s", whole.as_secs_f64()), Mark::Bold)
    ))?;
    for (candidate, name) in NAMES.iter().enumerate() {
        let mut cells = [' '; BAR_WIDTH];
        for Incarnation { from, to, .. } in
            leaderships.incarnations.iter().filter(|incarnation| incarnation.candidate == candidate)
        {
            cells[cell(*from)..=cell(*to)].fill('·');
        }
        for ObservedTerm { begun, last_yes, .. } in
            leaderships.reigns.iter().filter(|reign| reign.candidate == candidate)
        {
            cells[cell(*begun)..=cell(last_yes.1.max(*begun))].fill('█');
        }
        let bar: String = cells.iter().collect();
        printer.line(&format!("  {name}  {}", printer.paint.on(bar.trim_end(), Mark::Good)))?;
    }
    Ok(())
}

fn bar_width() -> f64 {
    f64::from(u32::try_from(BAR_WIDTH).unwrap_or_default())
}

/// Prints the table of promised and observed results, with a check mark on each row.
pub(super) fn table(printer: &mut Printer, rows: &[Row]) -> io::Result<()> {
    let head = format!("     {:<WHAT_WIDTH$} {:<PROMISED_WIDTH$} seen", "", "promised");
    printer.line(&format!("\n{}", printer.paint.on(&head, Mark::Faint)))?;
    for (n, Row { what, promised, seen }) in rows.iter().enumerate() {
        let tick = printer.paint.on("✔", Mark::Good);
        printer
            .line(&format!("  {tick} {} {what:<WHAT_WIDTH$} {promised:<PROMISED_WIDTH$} {seen}", n + 1))?;
    }
    Ok(())
}
