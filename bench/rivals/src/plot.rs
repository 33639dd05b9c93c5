//! Draws the rate of locks over the number of tasks as SVG: a panel for each distance with a burst, both axes logarithmic.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use crate::figure::{Line, LockFigure, Names};
use crate::table::read_lines;
use crate::turns::{FEW_TASKS, MANY_TASKS};

/// Colours that stay apart for people who are colour-blind.
const LIBRARIES: [(&str, &str); 3] = [("rslock", "#888888"), ("etcd", "#d55e00"), ("Quorate", "#0072b2")];
/// The rates that are drawn, as powers of ten. A lower rate is drawn at the bottom.
const DECADES: (i32, i32) = (0, 5);
/// In pixels: the area of one panel's lines, the space left of each, and the space above and below.
const WIDTH: f64 = 340.0;
const HEIGHT: f64 = 260.0;
const LEFT: f64 = 70.0;
const TOP: f64 = 64.0;
const BOTTOM: f64 = 48.0;

pub fn print_plot() -> Result<()> {
    let of_locks = |line| if let Line::Locks(figure) = line { Some(figure) } else { None };
    let mut figures: Vec<_> = read_lines()?.into_iter().filter_map(of_locks).collect();
    // Bursts are measured only on new names.
    figures.retain(|figure| figure.names == Names::New);
    figures.sort_by_key(|figure| figure.at_once);
    let bursts = figures.iter().filter(|figure| MANY_TASKS.contains(&figure.at_once));
    let distances: BTreeSet<_> = bursts.map(|figure| figure.round_trip_ms).collect();
    ensure!(!distances.is_empty(), "the results have no bursts of locks: run `bench/run.sh deployed`");

    let width = (LEFT + WIDTH) * count(distances.len()) + LEFT / 2.0;
    let height = TOP + HEIGHT + BOTTOM;
    println!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" font-size="12">"#
    );
    println!(r#"<rect width="100%" height="100%" fill="white"/>"#);
    print_legend();
    for (panel, &distance) in distances.iter().enumerate() {
        println!(r#"<g transform="translate({} {TOP})">"#, LEFT + (LEFT + WIDTH) * count(panel));
        print_axes(distance);
        for (who, colour) in LIBRARIES {
            let is_drawn = |figure: &&LockFigure| figure.who == who && figure.round_trip_ms == distance;
            print_curve(&figures.iter().filter(is_drawn).collect::<Vec<_>>(), colour);
        }
        println!("</g>");
    }
    println!("</svg>");
    Ok(())
}

fn print_legend() {
    const STEP: f64 = 90.0;
    print_text(LEFT, 22.0, "start", "Locks per second");
    let entries = LIBRARIES.iter().rev().map(|&(who, colour)| (who, colour, false));
    for (place, (what, colour, has_failed)) in
        entries.chain([("some tasks failed", "black", true)]).enumerate()
    {
        let left = LEFT + 150.0 + STEP * count(place);
        print_point(left, 18.0, colour, has_failed);
        print_text(left + 9.0, 22.0, "start", what);
    }
}

fn print_axes(round_trip_ms: u32) {
    let title = if round_trip_ms == 0 {
        "on loopback".to_owned()
    } else {
        format!("round trip of {round_trip_ms} ms")
    };
    print_text(WIDTH / 2.0, -10.0, "middle", &title);
    for decade in DECADES.0..=DECADES.1 {
        let y = y_of(10_f64.powi(decade));
        println!(r##"<path d="M0 {y:.1}H{WIDTH}" stroke="#e0e0e0"/>"##);
        print_text(-10.0, y + 4.0, "end", &grouped(10_usize.pow(decade.unsigned_abs())));
    }
    for &tasks in FEW_TASKS.iter().chain(MANY_TASKS) {
        println!(r##"<path d="M{:.1} 0V{HEIGHT}" stroke="#e0e0e0"/>"##, x_of(tasks));
        print_text(x_of(tasks), HEIGHT + 19.0, "middle", &grouped(tasks));
    }
    print_text(WIDTH / 2.0, HEIGHT + 38.0, "middle", "tasks at once");
}

fn print_curve(figures: &[&LockFigure], colour: &str) {
    let point = |figure: &&LockFigure| format!("{:.1},{:.1}", x_of(figure.at_once), y_of(figure.per_second));
    let points = figures.iter().map(point).collect::<Vec<_>>().join(" ");
    println!(r#"<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2"/>"#);
    for figure in figures {
        print_point(x_of(figure.at_once), y_of(figure.per_second), colour, figure.failed > 0);
    }
}

fn print_point(x: f64, y: f64, colour: &str, has_failed: bool) {
    let fill = if has_failed { "white" } else { colour };
    println!(
        r#"<circle cx="{x:.1}" cy="{y:.1}" r="3.5" fill="{fill}" stroke="{colour}" stroke-width="1.5"/>"#
    );
}

fn print_text(x: f64, y: f64, anchor: &str, text: &str) {
    println!(r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}">{text}</text>"#);
}

fn x_of(tasks: usize) -> f64 {
    WIDTH * count(tasks).log10() / count(MANY_TASKS[MANY_TASKS.len() - 1]).log10()
}

fn y_of(per_second: f64) -> f64 {
    let lowest = f64::from(DECADES.0);
    let highest = f64::from(DECADES.1);
    HEIGHT * (highest - per_second.log10().clamp(lowest, highest)) / (highest - lowest)
}

/// A number below a million, with a comma.
fn grouped(number: usize) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", number / 1000, number % 1000) }
}

#[expect(clippy::cast_precision_loss, reason = "thousands")]
fn count(number: usize) -> f64 {
    number as f64
}
