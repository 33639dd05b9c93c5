//! The output of the scripted demo: headings, messages, check marks, and a progress line during a wait.
//!
//! The progress line and colours need a terminal. `NO_COLOR` turns colours off (<https://no-color.org>).

use std::io::{self, IsTerminal};
use std::time::Duration;

use quorate_host::output;
use quorate_host::style::{ColourMode, TextStyle};

use super::times::format_duration;

/// The output width, which fits the narrowest common terminal.
pub(super) const WIDTH: usize = 80;
const INDENT: &str = "     ";
/// A no-break space, as between a number and its unit. Printed as an ordinary space.
pub(super) const NO_BREAK_SPACE: char = '\u{a0}';
/// The spinner's frames. The frame is chosen by the elapsed time, so the spinner moves only while the demo
/// makes progress.
const SPINNER: [&str; 4] = ["◐", "◓", "◑", "◒"];
const SPINNER_FRAME: Duration = Duration::from_millis(120);

/// Writes the scripted demo's output to standard output.
#[derive(Debug)]
pub(super) struct Printer {
    is_terminal: bool,
    pub(super) paint: ColourMode,
    /// The description of the current wait, for the progress line.
    waiting_message: Option<String>,
    progress_line: String,
}

impl Printer {
    pub(super) fn for_this_process() -> Self {
        let is_terminal = io::stdout().is_terminal() && !is_dumb_terminal();
        Self {
            is_terminal,
            paint: ColourMode::for_stdout(),
            waiting_message: None,
            progress_line: String::new(),
        }
    }

    pub(super) fn line(&mut self, text: &str) -> io::Result<()> {
        self.clear_progress_line()?;
        output::print(&(text.replace(NO_BREAK_SPACE, " ") + "\n"))
    }

    pub(super) fn step(&mut self, number: usize, title: &str, explanation: &str) -> io::Result<()> {
        let title = self.paint.on(&format!("{number}  {title}"), TextStyle::Bold);
        self.line(&format!("\n  {title}"))?;
        for line in wrap_text(explanation, WIDTH - INDENT.len()) {
            self.line(&format!("{INDENT}{line}"))?;
        }
        Ok(())
    }

    pub(super) fn print_pass(&mut self, text: &str) -> io::Result<()> {
        self.print_marked(TextStyle::Good, "✔", text)
    }

    pub(super) fn print_failure(&mut self, text: &str) -> io::Result<()> {
        self.print_marked(TextStyle::Bad, "✘", text)
    }

    fn print_marked(&mut self, colour: TextStyle, mark: &str, text: &str) -> io::Result<()> {
        let mark = self.paint.on(mark, colour);
        for (n, line) in wrap_text(text, WIDTH - INDENT.len() - 2).iter().enumerate() {
            let mark = if n == 0 { mark.as_str() } else { " " };
            self.line(&format!("{INDENT}{mark} {line}"))?;
        }
        Ok(())
    }

    /// Sets the text of the following [`Self::tick`]s.
    pub(super) fn wait_for(&mut self, what: &str) {
        self.waiting_message = Some(what.to_owned());
    }

    /// Updates the progress line.
    pub(super) fn tick(&mut self, waited: Duration) -> io::Result<()> {
        if !self.is_terminal {
            return Ok(());
        }
        let Some(what) = self.waiting_message.as_ref() else { return Ok(()) };
        let frame = waited.as_millis() / SPINNER_FRAME.as_millis();
        let spinner = SPINNER[usize::try_from(frame).unwrap_or_default() % SPINNER.len()];
        let text = format!("{spinner} {what} … {:.1} s", waited.as_secs_f64());
        let text: String = text.chars().take(WIDTH - INDENT.len() - 1).collect();
        if text == self.progress_line {
            return Ok(());
        }
        let drawn = self.paint.on(&text.replace(NO_BREAK_SPACE, " "), TextStyle::Faint);
        self.progress_line = text;
        output::print(&format!("\r{INDENT}{drawn}\x1b[K"))
    }

    fn clear_progress_line(&mut self) -> io::Result<()> {
        self.progress_line.clear();
        if self.waiting_message.take().is_some() && self.is_terminal {
            output::print("\r\x1b[K")
        } else {
            Ok(())
        }
    }
}

/// Whether `TERM` is `dumb`, which means that the terminal has no cursor control.
pub(super) fn is_dumb_terminal() -> bool {
    std::env::var_os("TERM").is_some_and(|term| term == "dumb")
}

/// The result of a step, for the table at the end.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) what: &'static str,
    pub(super) allowed: String,
    pub(super) seen: String,
}

impl Row {
    /// A row for an event that had to happen within `limit`, and took `seen`.
    pub(super) fn within(what: &'static str, limit: Duration, seen: Duration) -> Self {
        Self { what, allowed: format!("within {}", format_duration(limit)), seen: format_duration(seen) }
    }
}

/// Splits a text between words into lines of at most `width` characters.
pub(super) fn wrap_text(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_breaks_only_between_words() {
        assert_eq!(wrap_text("D = 2\u{a0}s", 6), ["D =", "2\u{a0}s"]);
        assert_eq!(
            wrap_text("one two  three extraordinarily long", 9),
            ["one two", "three", "extraordinarily", "long"]
        );
    }
}
