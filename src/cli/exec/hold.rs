//! Which options contradict `--hold-at-most`.

use super::{ExecArguments, WhenExited};

/// The contradiction, as a sentence.
pub(super) fn refusal(arguments: &ExecArguments) -> Option<&'static str> {
    let longest = arguments.hold_at_most?;
    if arguments.on_exit == WhenExited::Hold {
        return Some("--hold-at-most: --on-exit hold keeps the lease without a limit; remove one of the two");
    }
    (arguments.hold_at_least > longest)
        .then_some("--hold-at-most is shorter than --hold-at-least: raise the first, or lower the second")
}
