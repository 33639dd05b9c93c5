//! The options that the user gives to the candidate, by `--options` and by the flags that stand for one.
//!
//! Only this module reads their words. It assumes that the candidate accepts them, which the command line
//! checks: so a word that begins with a dash begins an option, and any other word is the value before it.

use std::time::Duration;

use quorate_config::duration;

/// The options that name the target of a health check. They exclude each other.
const HEALTH_CHECK_FLAGS: [&str; 4] = ["--health-http", "--health-tcp", "--health-cmd", "--health-probe"];

/// Options of `quorate exec`, `run` or `agent`, in the order and the spelling in which they were given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GivenOptions(Vec<GivenOption>);

/// One option with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GivenOption {
    /// The long name, with its dashes.
    pub flag: String,
    /// The value, which is empty for a switch.
    pub value: String,
    words: Vec<String>,
}

impl GivenOptions {
    /// Groups the words of a command line by option.
    pub fn parse(words: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let mut options: Vec<GivenOption> = Vec::new();
        for word in words.into_iter().map(Into::<String>::into) {
            match options.last_mut() {
                Some(last) if !word.starts_with('-') || word == "-" => {
                    last.value.clone_from(&word);
                    last.words.push(word);
                }
                _ => options.push(GivenOption::begin(word)),
            }
        }
        Self(options)
    }

    /// The words for the candidate's command line.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.iter().flat_map(|option| &option.words).map(String::as_str)
    }

    /// The options, each with its value.
    pub fn iter(&self) -> impl Iterator<Item = &GivenOption> {
        self.0.iter()
    }

    /// Adds the options of `later` at the end.
    pub fn append(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    /// The options for which `is_kept` holds.
    #[must_use]
    pub fn filtered(&self, is_kept: impl Fn(&GivenOption) -> bool) -> Self {
        Self(self.iter().filter(|option| is_kept(option)).cloned().collect())
    }

    /// Whether the option with this long name is given.
    #[must_use]
    pub fn has(&self, flag: &str) -> bool {
        self.value(flag).is_some()
    }

    /// The value of the option with this long name.
    #[must_use]
    pub fn value(&self, flag: &str) -> Option<&str> {
        self.0.iter().rfind(|option| option.flag == flag).map(|option| option.value.as_str())
    }

    pub(crate) fn duration(&self, flag: &str) -> Option<Duration> {
        self.value(flag).and_then(duration::parse)
    }

    /// The former voters, each as `NAME=URL`.
    pub fn former_voters(&self) -> impl Iterator<Item = &str> {
        self.iter().filter(|option| option.is_former_voter()).map(|option| option.value.as_str())
    }

    /// Whether an option sets the target of a health check.
    #[must_use]
    pub fn has_health_check(&self) -> bool {
        self.iter().any(GivenOption::is_health_check)
    }

    /// The first option that names or adjusts a health check.
    #[must_use]
    pub fn health_flag(&self) -> Option<&str> {
        self.iter().find(|option| option.is_for_health()).map(|option| option.flag.as_str())
    }

    /// Whether a job is to run in only one of the clusters that start it.
    #[must_use]
    pub fn is_once(&self) -> bool {
        self.has("--once")
    }

    /// Whether the work runs in every pod, and the leader's is promoted.
    pub(crate) fn promotes(&self) -> bool {
        self.has("--promote")
    }

    /// Whether the wait for the lease has a limit.
    pub(crate) fn gives_up(&self) -> bool {
        self.is_once() || self.has("--acquire-timeout")
    }

    /// Whether `exec` runs its command once, and exits with it.
    pub(crate) fn is_job(&self) -> bool {
        let exits = self.value("--on-exit") == Some("exit") && self.value("--on-lost") != Some("restandby");
        self.gives_up() || exits && !self.promotes()
    }

    pub(crate) fn key_prefix(&self) -> Option<&str> {
        self.value("--key-prefix")
    }
}

impl GivenOption {
    fn begin(word: String) -> Self {
        // `-c` is the only short flag of a candidate.
        let (flag, value) = match word.strip_prefix("-c") {
            Some(rest) => ("--config", rest.trim_prefix('=')),
            None => word.split_once('=').unwrap_or((&word, "")),
        };
        Self { flag: flag.into(), value: value.into(), words: vec![word] }
    }

    /// Whether this option sets the target of a health check.
    #[must_use]
    pub fn is_health_check(&self) -> bool {
        HEALTH_CHECK_FLAGS.contains(&self.flag.as_str())
    }

    /// Whether this option names or adjusts a health check.
    #[must_use]
    pub fn is_for_health(&self) -> bool {
        self.flag.starts_with("--health-")
    }

    /// Whether this option names one of the former voters.
    #[must_use]
    pub fn is_former_voter(&self) -> bool {
        self.flag == "--former-voter"
    }
}
