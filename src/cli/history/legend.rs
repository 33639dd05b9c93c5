//! Explains the words of the history's column `ENDED`.

use quorate_runtime::{Ending, HistoryEntry};

const CONTAINER_KILLED: &str = "lapsed (container killed): the leader's container was killed, or Quorate in it, \
    for example for lack of memory. The gap after it counts from its last renewal";

/// One line for each reason that occurs in `history`.
pub(super) fn of(history: &[HistoryEntry]) -> Vec<String> {
    let (killed, others): (Vec<_>, Vec<_>) = history.iter().partition(|tenure| tenure.was_container_killed());
    let occurs = |ending: &&Ending| others.iter().any(|tenure| tenure.ended.as_ref() == Some(ending));
    let explain = |ending: &Ending| Some(format!("{}: {}", ending.word(), ending.explanation()?));
    let lines = Ending::KNOWN.iter().filter(occurs).filter_map(explain);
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
        assert_eq!(words, Ending::KNOWN.iter().map(Ending::word).collect());
    }
}
