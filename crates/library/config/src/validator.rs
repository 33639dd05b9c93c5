//! Validates single keys. Each method returns the value or default of a key. If the value is wrong, it records the
//! problem and returns `None`; the other keys are still validated, so that one run reports every problem.

use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_host::files::FileError;

use super::duration;
use super::problem::{Problem, Problems};
use super::values::{SourcedValue, Values};

/// The directory in which the chart and `quorate inject` mount Secrets. Each has a subdirectory that is named
/// after its use, such as `auth`.
pub const SECRETS_DIRECTORY: &str = "/etc/quorate-secrets";

pub(super) struct Validator<'a> {
    values: &'a Values,
    problems: &'a mut Problems,
}

impl<'a> Validator<'a> {
    pub(super) fn new(values: &'a Values, problems: &'a mut Problems) -> Self {
        Self { values, problems }
    }

    /// The raw value of a key, with its origin.
    pub(super) fn raw_value(&self, key: &str) -> Option<&'a SourcedValue> {
        self.values.get(key)
    }

    /// The raw value of a key, with its origin. An empty value counts as unset.
    pub(super) fn text(&self, key: &str) -> Option<&'a SourcedValue> {
        self.raw_value(key).filter(|entry| !entry.value.is_empty())
    }

    pub(super) fn record<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        self.problems.record(result)
    }

    /// Records that the value of a key breaks a rule.
    pub(super) fn refuse(&mut self, key: &str, rule: impl Into<String>, remedy: impl Into<String>) {
        let problem = Problem::new(key, rule, remedy);
        self.problems.push(match self.raw_value(key) {
            Some(entry) => problem.with_value(&entry.value).at(&entry.origin),
            None => problem,
        });
    }

    /// Reads `key` as a duration within `range`. `allowed` describes the range in messages.
    pub(super) fn duration(
        &mut self,
        key: &str,
        default: Duration,
        range: RangeInclusive<Duration>,
        allowed: &str,
    ) -> Option<Duration> {
        let Some(entry) = self.raw_value(key) else { return Some(default) };
        match duration::parse(&entry.value) {
            Some(duration) if range.contains(&duration) => return Some(duration),
            Some(refused) => {
                let (shortest, longest) = range.into_inner();
                let (bound, limit) = if refused < shortest { ("least", shortest) } else { ("most", longest) };
                let remedy = format!("give at {bound} {}", duration::format(limit));
                self.refuse(key, format!("must be {allowed}"), remedy);
            }
            None => {
                let rule = format!("must be a duration of {allowed}");
                self.refuse(key, rule, "write it with its unit, as 500ms, 1.5s or 1m30s");
            }
        }
        None
    }

    /// Reads `key` as a whole number within `allowed`.
    pub(super) fn number(&mut self, key: &str, default: u16, allowed: RangeInclusive<u16>) -> Option<u16> {
        let Some(entry) = self.text(key) else { return Some(default) };
        let number = entry.value.parse().ok().filter(|number| allowed.contains(number));
        if number.is_none() {
            let rule = format!("must be a number from {} to {}", allowed.start(), allowed.end());
            self.refuse(key, rule, format!("leave it out for {default}"));
        }
        number
    }

    /// Reads `key` as one of the values in `all`, whose names `word` returns.
    pub(super) fn choice<T: Copy>(
        &mut self,
        key: &str,
        default: T,
        all: &[T],
        word: fn(T) -> &'static str,
    ) -> Option<T> {
        let choices: Vec<_> = all.iter().map(|&value| (word(value), value)).collect();
        self.one_of(key, default, &choices)
    }

    /// Reads `key` as one of the names in `choices`, and returns the matching value.
    pub(super) fn one_of<T: Copy>(&mut self, key: &str, default: T, choices: &[(&str, T)]) -> Option<T> {
        let Some(entry) = self.raw_value(key) else { return Some(default) };
        if let Some((_, value)) = choices.iter().find(|(name, _)| *name == entry.value) {
            return Some(*value);
        }
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        self.refuse(key, format!("must be one of {}", names.join(", ")), "choose one, in lower case");
        None
    }

    pub(super) fn boolean(&mut self, key: &str, default: bool) -> Option<bool> {
        self.one_of(key, default, &[("true", true), ("false", false)])
    }
}

/// The path in an entry, if `read` accepts its file.
pub(super) fn validated_file_path<T>(
    key: &str,
    entry: &SourcedValue,
    read: fn(&Path) -> Result<T, FileError>,
) -> Result<PathBuf, Problem> {
    let path = PathBuf::from(&entry.value);
    match read(&path) {
        Ok(_) => Ok(path),
        Err(why) => {
            let remedy = missing_secret_remedy(&entry.value, &why).unwrap_or_else(|| why.remedy().to_owned());
            Err(Problem::new(key, format!("names a file that {why}"), remedy)
                .with_value(&entry.value)
                .at(&entry.origin))
        }
    }
}

/// The remedy if `path` is missing and should have come from a Secret. `quorate inject` does not know which
/// Secrets a release needs, so a forgotten one shows only when the pod starts.
fn missing_secret_remedy(path: &str, why: &FileError) -> Option<String> {
    let (purpose, key) = path.split_once(SECRETS_DIRECTORY)?.1.strip_prefix('/')?.split_once('/')?;
    matches!(why, FileError::Unreadable(error) if error.kind() == ErrorKind::NotFound).then(|| {
        format!(
            "mount a Secret that has the key `{key}`. For an injected workload, run `quorate inject --reuse-values \
             --secret {purpose}=NAME`, or set the annotation quorate.dev/secret"
        )
    })
}
