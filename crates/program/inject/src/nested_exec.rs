//! Handles a `quorate exec` that a container's command already has, in a script or as in an image built by
//! docs/hosts/docker.md.
//!
//! Below the injected candidate, such an `exec` inherits the election and the port. Only a job with an
//! election of its own can run there.

use serde_json::Value;

use crate::views::Container;
use crate::{GivenOptions, Refusal, Report, fields};

/// Removes the first `quorate exec --` from a command. An `exec` with settings of its own, in flags or by
/// `env`, stays.
pub(crate) fn without_exec_wrapper(command: &[Value]) -> Vec<Value> {
    let words: Vec<&str> = command.iter().map(|word| word.as_str().unwrap_or_default()).collect();
    let start = words.windows(3).position(|three| is_exec(three) && three[2] == "--");
    match start.filter(|start| !words[..*start].iter().any(|word| word.starts_with("QUORATE_"))) {
        Some(start) => [&command[..start], &command[start + 3..]].concat(),
        None => command.to_vec(),
    }
}

/// Fails if `command`, followed by the container's `args`, has a `quorate exec` that may be a service.
pub(crate) fn refuse_service(container: Container, command: &[Value]) -> Result<(), Refusal> {
    // With `--on-exit exit` alone, `exec` takes the port and the variables of a service.
    let is_job = |options: &GivenOptions| options.gives_up() || options.is_job() && has_own_election(options);
    if options_of_each_exec(container, command).iter().all(is_job) {
        return Ok(());
    }
    Err(Refusal::OwnExec { container: container.name().into() })
}

/// Checks the command that the candidate is about to wrap.
pub(crate) fn check(work: Container, command: &[Value], report: &mut Report) -> Result<(), Refusal> {
    refuse_service(work, command)?;
    if options_of_each_exec(work, command).iter().all(has_own_election) {
        return Ok(());
    }
    if is_exec(&words(work, command)) {
        return Err(Refusal::NestedExec);
    }
    report.warn(
        "its command has a `quorate exec` that never leads if it inherits the candidate's election: write \
         `quorate exec --election NAME`",
    );
    Ok(())
}

/// Whether the word names the program `quorate`.
pub(crate) fn is_quorate(program: &str) -> bool {
    program.rsplit('/').next() == Some("quorate")
}

/// Whether an `exec` names an election, or a file that may name one.
fn has_own_election(options: &GivenOptions) -> bool {
    options.has("--election") || options.has("--config")
}

fn is_exec(words: &[&str]) -> bool {
    matches!(words, [program, "exec", ..] if is_quorate(program))
}

fn options_of_each_exec(container: Container, command: &[Value]) -> Vec<GivenOptions> {
    let words = words(container, command);
    let starts = (0..words.len()).filter(|start| is_exec(&words[*start..]));
    let options = |start: usize| words[start + 2..].iter().copied().take_while(|word| *word != "--");
    starts.map(|start| GivenOptions::parse(options(start))).collect()
}

/// The words of a command and of the scripts in it, without the punctuation of a shell.
fn words<'a>(container: Container<'a>, command: &'a [Value]) -> Vec<&'a str> {
    let is_separator = |one: char| one.is_whitespace() || ";&|()`'\"\\".contains(one);
    let line = fields::strings(command).chain(fields::strings(container.args()));
    line.flat_map(|text| text.split(is_separator)).filter(|word| !word.is_empty()).collect()
}
