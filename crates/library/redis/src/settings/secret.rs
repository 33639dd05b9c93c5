//! A wrapper for passwords that prints as [`MASK`].

use std::fmt;

/// What is shown in place of a secret.
pub const MASK: &str = "***";

/// The endings of the names under which other clients take a password, as in `auth=…` or `"password": …`.
const PASSWORD_OPTIONS: [&str; 7] = ["password", "passwd", "pass", "pwd", "auth", "secret", "token"];

/// Whether `text` sets an option that holds a password in the syntax of some client.
#[must_use]
pub fn has_password_option(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    text.match_indices(['=', ':']).any(|(end, sign)| {
        let before = &text[..end];
        let name = before.trim_end_matches([' ', '"', '\'', ']']);
        // A host may be called `auth`.
        (sign == "=" || name != before) && PASSWORD_OPTIONS.iter().any(|option| name.ends_with(option))
    })
}

/// Whether `text` has Beego's form `HOST:PORT,POOL_SIZE,PASSWORD`, in which the password has no name.
#[must_use]
pub fn has_pool_size(text: &str) -> bool {
    let words: Vec<_> = text.split(',').collect();
    words.array_windows().any(|[address, size, _]| address.contains(':') && size.parse::<u32>().is_ok())
}

/// A password. It displays as [`MASK`], and cannot be serialised.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password, so that it cannot be printed by accident.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Whether the text begins or ends with whitespace, which most likely does not belong to the password.
    pub(crate) fn has_surrounding_whitespace(&self) -> bool {
        self.0.trim().len() < self.0.len()
    }

    /// The password in plain text. Use it only to log in to a voter.
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MASK)
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MASK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_masked_in_display_and_debug() {
        let secret = Secret::new("hunter2");
        assert_eq!(format!("{secret} {:?}", Some(&secret)), "*** Some(***)");
    }
}
