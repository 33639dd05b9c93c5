//! Tables and marks, for people: aligned columns, colours on a terminal only.

use std::io::IsTerminal;

/// Whether to use colours: on a terminal that supports them, unless `NO_COLOR` is set (<https://no-color.org>).
#[must_use]
pub fn is_coloured(is_terminal: bool) -> bool {
    let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    is_terminal && !is_dumb && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// How text is marked on a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paint {
    /// Not at all.
    Plain,
    /// By ANSI escape sequences.
    Colours,
}

/// What a piece of text means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// Nothing special.
    None,
    /// A heading.
    Bold,
    /// A detail.
    Faint,
    /// As it should be.
    Good,
    /// A warning.
    Warn,
    /// An error.
    Bad,
}

impl Paint {
    /// Colours only if standard output takes them.
    #[must_use]
    pub fn for_stdout() -> Self {
        if is_coloured(std::io::stdout().is_terminal()) { Self::Colours } else { Self::Plain }
    }

    /// The text with its mark.
    #[must_use]
    pub fn on(self, text: &str, mark: Mark) -> String {
        let code = match (self, mark) {
            (Self::Plain, _) | (_, Mark::None) => return text.to_owned(),
            (_, Mark::Bold) => "1",
            (_, Mark::Faint) => "2",
            (_, Mark::Good) => "32",
            (_, Mark::Warn) => "33",
            (_, Mark::Bad) => "31",
        };
        format!("\x1b[{code}m{text}\x1b[0m")
    }

    /// Lines for the headings and the rows; each column is as wide as its widest cell.
    pub fn table<const N: usize>(
        self,
        headings: [&str; N],
        rows: impl IntoIterator<Item = (Mark, [String; N])>,
    ) -> String {
        let mut all = vec![(Mark::Bold, headings.map(str::to_owned))];
        all.extend(rows);
        let width = |column: usize| {
            all.iter().map(|(_, cells)| cells[column].chars().count()).max().unwrap_or_default()
        };
        let widths: [usize; N] = std::array::from_fn(width);
        let line = |(mark, cells): &(Mark, [String; N])| {
            let padded: Vec<String> =
                cells.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
            self.on(padded.join("  ").trim_end(), *mark) + "\n"
        };
        all.iter().map(line).collect()
    }
}
