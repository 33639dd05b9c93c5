//! Explains the words of the history's column `ENDED`.

use quorate_runtime::Tenure;

const REASONS: [(&str, &str); 16] = [
    ("shutdown", "the leader's process was stopped, or left the election"),
    (
        "resigned",
        "the leader was asked to hand over, its work had ended, or it could not write its status file",
    ),
    ("pause", "`quorate pause` stopped the work"),
    ("switchover", "`quorate switchover` chose another leader"),
    ("failback", "a candidate with a higher priority came back, and took over"),
    ("balance", "the election moved to a process that led fewer than its share"),
    ("trial", "a new revision took over, to show that it works"),
    ("completed", "the job exited with 0"),
    ("interrupted", "the job was stopped before it had finished"),
    ("failed", "the command, or its health check, probe, hook or promotion, failed"),
    ("unready", "the work was not ready for too long"),
    (
        "expired",
        "the leader recorded no end; usually it crashed or was cut off, and its lease ran out. \
         The gap after it counts from its last renewal",
    ),
    ("lapsed", "the leader stopped its work, because it or its client did not renew the lease in time"),
    ("lost", "the voters refused a renewal: a majority had lost its data, or had another leader"),
    (
        "clock_diverged",
        "the leader stopped, because its clocks disagreed, as after a suspend or a clock step",
    ),
    ("clock_stood", "the leader stopped, because its clocks had stood still, as in a paused virtual machine"),
];

const CONTAINER_KILLED: &str = "lapsed (container killed): the leader's container was killed, or Quorate in it, \
    for example for lack of memory. The gap after it counts from its last renewal";

/// One line for each reason that occurs in `history`.
pub(super) fn of(history: &[Tenure]) -> Vec<String> {
    let (killed, others): (Vec<_>, Vec<_>) = history.iter().partition(|tenure| tenure.was_container_killed());
    let occurs = |word: &str| others.iter().any(|tenure| tenure.ended.as_deref() == Some(word));
    let reasons = REASONS.iter().filter(|(word, _)| occurs(word));
    let lines = reasons.map(|(word, meaning)| format!("{word}: {meaning}"));
    lines.chain((!killed.is_empty()).then(|| CONTAINER_KILLED.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn history_legend_matches_manual() {
        let page = include_str!("../../../docs/reference/commands.md");
        let table = page.lines().skip_while(|line| !line.starts_with("| `ENDED`")).skip(2);
        let cells = table.map_while(|row| row.split('|').nth(1));
        let words: BTreeSet<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
        assert_eq!(words, REASONS.iter().map(|(word, _)| *word).collect());
    }
}
