//! Each fault alone, on plain Redlock and on Quorate, and that docs/design/verification.md tells what comes
//! out.

#![expect(clippy::panic, reason = "a test may end by a panic")]

use quorate_proof::coverage::Reached;
use quorate_proof::documented;
use quorate_proof::invariants::Invariant;
use quorate_proof::matrix::{cells, faults};

/// Of each kind; docs/design/verification.md has 200.
const WORLDS: u64 = 40;

#[test]
fn redlock_and_quorate_match_published_fault_matrix() {
    let rows = documented::rows("matrix");

    for (error, words) in faults() {
        let row = rows.iter().find(|row| row[0] == words);
        let row = row.unwrap_or_else(|| {
            panic!("docs/design/verification.md has no row {words:?}: cargo proof matrix prints one")
        });
        let number =
            |cell: usize| row[cell].replace(' ', "").parse::<u64>().unwrap_or_else(|_| panic!("{row:?}"));
        let [redlock, quorate] = cells(error, WORLDS);

        let often = number(1) >= 40;
        assert!(
            !often || redlock.broken(Invariant::Exclusion) > 0,
            "{words}: Redlock had one leader at a time"
        );
        assert!(
            number(1) > 0 || redlock.broken(Invariant::Exclusion) == 0,
            "{words}: Redlock had two leaders"
        );
        let broken: Vec<_> = quorate.violated_invariants().collect();
        assert!(broken.is_empty(), "{words}: {broken:?}");
        assert!(quorate.coverage.count(Reached::Elected) > 0, "{words}: nobody was ever elected");
        assert_eq!((number(3), number(4)), (0, 0), "docs/design/verification.md, {words}");
    }

    assert_eq!(rows.len(), faults().len(), "each kind of fault once");
}
