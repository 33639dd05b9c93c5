//! The page that explains the demo, shown at the beginning and by `?`.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;

use super::super::model::{Model, View};
use super::palette::{Palette, strong};
use super::{TITLE, padded, spaced};
use crate::cluster::{NAMES, QUORUM, VOTERS};
use crate::printer::wrapped;
use crate::times::{named, shown};

/// The width of the column with the explained words.
const WORD_WIDTH: usize = 12;

pub(super) fn draw(frame: &mut Frame, area: Rect, model: &Model, palette: Palette) {
    let width = usize::from(area.width) - 2 - WORD_WIDTH;
    let mut lines = vec![Line::styled(format!("Quorate {TITLE}"), strong()), Line::default()];
    for (word, text) in explained(model) {
        for (n, line) in wrapped(&text, width).into_iter().enumerate() {
            let word = if n == 0 { word } else { "" };
            lines.push(Line::from(vec![
                Span::styled(format!("{word:<WORD_WIDTH$}"), palette.key()),
                Span::styled(spaced(&line), Style::new()),
            ]));
        }
    }
    let next = if model.view == View::Beginning { " begins, " } else { " goes back, " };
    lines.push(Line::default());
    lines.push(Line::from(vec![
        Span::styled("Any key", palette.key()),
        Span::styled(next, strong()),
        Span::styled("q", palette.key()),
        Span::styled(" quits.", strong()),
    ]));
    frame.render_widget(Paragraph::new(lines), padded(area));
}

/// The rows of the help page: the words used on the screen, then the keys.
fn explained(model: &Model) -> [(&'static str, String); 13] {
    let times = model.times;
    let watch = named("O", times.watch);
    let validity = named("D", times.validity);
    let renew = shown(times.renew);
    let voters = VOTERS.len();
    let candidates = NAMES.len();
    let server = &model.server;
    [
        ("voters", format!("{voters} independent {server} servers.")),
        (
            "candidates",
            format!("{candidates} programs that want to lead. All of it is real, on this machine."),
        ),
        (
            "bar",
            format!(
                "how long the leader still leads, by its own clocks. It renews its lease every {renew}; the \
                 bar is full again once {QUORUM} voters have acknowledged. When it is empty, it leads no more."
            ),
        ),
        ("term", "a leadership's number. It only grows, so old ones are refused.".to_owned()),
        ("member", "a voter that has its data, and may vote.".to_owned()),
        ("joining", "a voter that lost its data: it may not vote until it has rejoined.".to_owned()),
        ("jeopardy", "so little validity is left that work has to stop.".to_owned()),
        (
            "D and O",
            format!(
                "a leader leads for {validity} after it sent a renewal; others wait until a record has not \
                 changed for {watch}. O is longer: a gap, never an overlap."
            ),
        ),
        ("k", "SIGKILL: it cannot release the lease, another leads after O.".to_owned()),
        ("s and r", "SIGSTOP, SIGCONT: it lives and notices nothing, as if suspended.".to_owned()),
        ("g", "SIGTERM: it releases the lease, and another leads at once.".to_owned()),
        ("e and d", "a voter restarts empty, or with its data: it has to rejoin.".to_owned()),
        ("n", "a new process for a candidate that is down.".to_owned()),
    ]
}
