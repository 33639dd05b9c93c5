//! The text styles of the live demo. With colours turned off (<https://no-color.org>), only bold remains.

use ratatui::style::{Color, Modifier, Style};

use super::super::model::Tone;

/// A grey that can be read on black and on white, which the sixteen named colours lack.
const GREY: Color = Color::Indexed(245);

/// Bold, also within faint text.
pub(super) fn bold() -> Style {
    Style::new().fg(Color::Reset).add_modifier(Modifier::BOLD)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Palette {
    pub(in super::super) is_coloured: bool,
}

impl Palette {
    pub(super) fn faint(self) -> Style {
        self.coloured(GREY, Modifier::empty())
    }

    pub(super) fn good(self) -> Style {
        self.coloured(Color::Green, Modifier::empty())
    }

    pub(super) fn bad(self) -> Style {
        self.coloured(Color::Red, Modifier::empty())
    }

    pub(super) fn warning(self) -> Style {
        self.coloured(Color::Yellow, Modifier::empty())
    }

    pub(super) fn key(self) -> Style {
        self.coloured(Color::Cyan, Modifier::BOLD)
    }

    pub(super) fn selected(self) -> Style {
        self.key()
    }

    pub(super) fn entry(self, tone: Tone) -> Style {
        match tone {
            Tone::Plain => Style::new(),
            Tone::UserAction => self.coloured(Color::Cyan, Modifier::empty()),
            Tone::Good => self.good(),
            Tone::Bad => self.bad(),
        }
    }

    pub(super) fn headline(self, tone: Tone) -> Style {
        self.entry(tone).add_modifier(Modifier::BOLD)
    }

    fn coloured(self, colour: Color, modifier: Modifier) -> Style {
        let style = Style::new().add_modifier(modifier);
        if self.is_coloured { style.fg(colour) } else { style }
    }
}
