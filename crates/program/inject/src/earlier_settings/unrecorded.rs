//! Works out the [`Choices`] of an injection from before 0.10.0, whose record lacks them.
//!
//! Those versions wrote the derived options first, in a fixed order, and then the user's options.

use crate::injected_workload::InjectedWorkload;
use crate::record::Choices;
use crate::workload::Workload;
use crate::{GivenOptions, Mode, Refusal, Report, Settings, candidate};

/// `original` is the workload without its candidate, and `settings` are those without options.
///
/// Returns `None` if the command has lost the candidate. Fails if this version would not inject `original`.
pub(super) fn choices(
    injected: InjectedWorkload,
    original: &Workload,
    settings: &Settings,
) -> Result<Option<Choices>, Refusal> {
    let mut plain = original.clone();
    let record = candidate::add(&mut plain, settings, &mut Report::default())?;
    let usual = InjectedWorkload { workload: &plain, record: &record }.option_words();
    let Some((mut usual, words)) = usual.zip(injected.option_words()) else { return Ok(None) };
    if settings.mode == Mode::Sidecar {
        // The injection adds this option if the user gives `--health-probe`.
        usual.push("--probe-host=$(POD_IP)");
    }

    let (derived, given) = words.split_at(count_derived_words(&words, &usual));
    let flags = |words: &[&str]| -> Vec<String> {
        GivenOptions::parse(words.iter().copied()).iter().map(|option| option.flag.clone()).collect()
    };
    let is_left_out = |is_meant: fn(&str) -> bool| {
        let has = |words: &[&str]| flags(words).iter().any(|flag| is_meant(flag));
        has(&usual) && !has(&words)
    };
    let with_options = Settings { options: GivenOptions::parse(given.iter().copied()), ..settings.clone() };
    let added = injected.added_container();

    Ok(Some(Choices {
        derived: flags(derived),
        no_health: is_left_out(is_for_probe),
        no_trials: with_options.has_rollout_trials() && is_left_out(|flag| flag == "--revision"),
        has_pull_policy: added
            .image_pull_policy()
            .is_some_and(|policy| policy != default_pull_policy(&settings.image)),
    }))
}

/// How many of the first `words` came from the injection. `usual` are the words of an injection without options.
fn count_derived_words(words: &[&str], usual: &[&str]) -> usize {
    const HEALTH_TIMING_FLAGS: [&str; 3] = ["--health-interval=", "--health-timeout=", "--health-failures="];
    let state_directory = format!("--state-dir={}", candidate::STATE_DIRECTORY);
    // If another option comes first, then the user has given the directory.
    let after_state_directory = |words: &[&str]| {
        let index = words.iter().position(|word| !may_precede_state_directory(word))?;
        (words[index] == state_directory).then_some(index + 1)
    };
    let begins_with_check = words.len() > HEALTH_TIMING_FLAGS.len()
        && words[1..].iter().zip(HEALTH_TIMING_FLAGS).all(|(word, flag)| word.starts_with(flag));

    // The options for probes and hooks count by their place, because the workload may have changed since.
    let (certain, rest) = match after_state_directory(words).zip(after_state_directory(usual)) {
        Some((count, usual_count)) => (count, &usual[usual_count..]),
        None if begins_with_check => (1 + HEALTH_TIMING_FLAGS.len(), usual),
        None => (0, usual),
    };
    let has_revision = words.iter().any(|word| word.starts_with("--revision"));
    let mut rest = rest.iter().filter(|word| match word.split('=').next() {
        Some("--on-exit" | "--on-lost") => !words.contains(&"--once"),
        Some("--workload" | "--min-ready") => has_revision,
        _ => true,
    });
    // The workload may also have been renamed.
    let is_derived = |word: &&&str| {
        has_revision && word.starts_with("--workload=$(POD_NAMESPACE)/") || rest.any(|usual| usual == *word)
    };
    certain + words[certain..].iter().take_while(is_derived).count()
}

/// Whether an injection may have derived this word, and written it before `--state-dir`.
fn may_precede_state_directory(word: &str) -> bool {
    const FLAGS: [&str; 9] = [
        "--post-start",
        "--pre-stop",
        "--probe-host",
        "--stop-signal",
        "--on-failure",
        "--hold-at-least",
        "--identity",
        "--pid-namespace",
        "--log-level",
    ];
    word.split_once('=').is_some_and(|(flag, _)| is_for_probe(flag) || FLAGS.contains(&flag))
}

fn is_for_probe(flag: &str) -> bool {
    flag.ends_with("-probe") || flag.starts_with("--health-")
}

/// The `imagePullPolicy` that the API server fills in for this image.
fn default_pull_policy(image: &str) -> &'static str {
    let (name, digest) = image.split_once('@').unwrap_or((image, ""));
    let tag = name.rsplit('/').next().and_then(|last| last.split_once(':')).map(|(_, tag)| tag);
    if tag == Some("latest") || tag.is_none() && digest.is_empty() { "Always" } else { "IfNotPresent" }
}
