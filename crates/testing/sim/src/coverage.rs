//! How much of many runs the oracles have checked, and how much each excuse has taken.
//!
//! A run fails if an oracle hardly applies, if it checks less than `shares.txt` records, or if an excuse takes
//! more. Each seed has the same weight, so a bound on chance holds for any number of seeds.

use std::collections::BTreeMap;
use std::fmt;

use crate::oracles::{Oracle, Verdict};

/// The table that `cargo sim run` has printed for a long run.
const RECORD: &str = include_str!("../shares.txt");
/// The name of the share that has no excuse.
const CHECKED: &str = "checked";
/// Chance alone takes a share beyond its limit in one of `e` to this power comparisons, at most.
const MIN_EVIDENCE: f64 = 13.0;
/// With fewer seeds, chance alone could make an oracle miss [`MIN_APPLIED_PERCENT`].
const MIN_SEEDS: u32 = 25;
/// For the oracles that cover only about 20 seeds of the full run, and apply in most of these.
const MIN_SEEDS_FOR_RARE_ORACLES: u32 = 8;
const MIN_APPLIED_PERCENT: u32 = 5;

/// The sums of some runs, by workload and oracle.
#[derive(Debug, Default)]
pub struct Coverage {
    seeds: BTreeMap<String, u32>,
    shares: BTreeMap<(String, String), Shares>,
    /// In how many seeds of all workloads the oracle has applied, and how many it covers.
    applied: BTreeMap<Oracle, (u32, u32)>,
}

/// How the cases of one oracle divide.
#[derive(Debug, Default)]
struct Shares {
    /// Those in which the oracle had a case.
    seeds: u32,
    /// For [`CHECKED`] and each excuse, the sum of its shares in these seeds.
    sums: BTreeMap<String, f64>,
}

/// The mean of a share over some seeds.
#[derive(Clone, Copy)]
struct Sample {
    share: f64,
    seeds: f64,
}

impl Coverage {
    /// The recorded shares, from which the floors and ceilings follow.
    #[must_use]
    pub fn recorded() -> Self {
        Self::parse(RECORD)
    }

    /// Reads what [`fmt::Display`] writes.
    fn parse(table: &str) -> Self {
        let mut coverage = Self::default();
        for line in table.lines() {
            let words: Vec<_> = line.split_whitespace().collect();
            let [workload, oracle, seeds, "of", all_seeds, "seeds:", pairs @ ..] = &words[..] else {
                panic!("invalid row of shares: {line}");
            };
            let seeds: u32 = seeds.parse().unwrap();
            let sum = |percent: &str| {
                percent.trim_end_matches('%').parse::<f64>().unwrap() / 100.0 * f64::from(seeds)
            };
            let sums = pairs.chunks(2).map(|pair| (pair[0].to_owned(), sum(pair[1]))).collect();
            coverage.seeds.insert((*workload).to_owned(), all_seeds.parse().unwrap());
            coverage.shares.insert(((*workload).to_owned(), (*oracle).to_owned()), Shares { seeds, sums });
        }
        coverage
    }

    /// Adds a run to each of these rows. `covers` says which oracles are meant for it.
    pub fn add(&mut self, rows: &[&str], verdict: &Verdict, covers: impl Fn(Oracle) -> bool) {
        for oracle in Oracle::ALL.into_iter().filter(|&oracle| covers(oracle)) {
            let (applied, seeds) = self.applied.entry(oracle).or_default();
            *applied += u32::from(verdict.applied.contains_key(&oracle));
            *seeds += 1;
        }
        for workload in rows {
            self.add_cases(workload, verdict);
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "a run has far fewer than 2^52 cases")]
    fn add_cases(&mut self, workload: &str, verdict: &Verdict) {
        *self.seeds.entry(workload.to_owned()).or_default() += 1;
        for (oracle, cases) in &verdict.cases {
            let shares = self.shares.entry((workload.to_owned(), format!("{oracle:?}"))).or_default();
            shares.seeds += 1;
            let all: u64 = cases.values().sum();
            for (excuse, &count) in cases {
                let name = excuse.map_or_else(|| CHECKED.to_owned(), |excuse| format!("{excuse:?}"));
                *shares.sums.entry(name).or_default() += count as f64 / all as f64;
            }
        }
    }

    /// What was checked too seldom, or excused too often. Workloads that `record` lacks have no such limits.
    #[must_use]
    pub fn shortfalls(&self, record: &Self) -> Vec<String> {
        let mut found = Vec::new();
        for (oracle, &(applied, seeds)) in &self.applied {
            let min_seeds = match oracle {
                Oracle::Order | Oracle::Once | Oracle::Shares => MIN_SEEDS_FOR_RARE_ORACLES,
                _ => MIN_SEEDS,
            };
            if seeds >= min_seeds && 100 * applied < MIN_APPLIED_PERCENT * seeds {
                found.push(format!("{oracle:?} has applied in only {applied} of {seeds} seeds"));
            }
        }
        for (key @ (workload, oracle), recorded) in &record.shares {
            let Some(&all_seeds) = self.seeds.get(workload) else { continue };
            let none = Shares::default();
            let shares = self.shares.get(key).unwrap_or(&none);
            let mut compare = |name: &str, is_floor: bool, seen: Sample, usual: Sample| {
                let is_worse = if is_floor { seen.share < usual.share } else { seen.share > usual.share };
                if is_worse && seen.evidence_against(usual) > MIN_EVIDENCE {
                    found.push(format!(
                        "{workload}: {oracle} has {:.0}% {name}, and shares.txt records {:.0}%",
                        100.0 * seen.share,
                        100.0 * usual.share
                    ));
                }
            };

            let usual = recorded.among(record.seeds[workload]);
            compare("of seeds with a case", true, shares.among(all_seeds), usual);
            for name in shares.names() {
                compare(name, name == CHECKED, shares.of(name), recorded.of(name));
            }
        }
        found
    }
}

impl Shares {
    fn names(&self) -> impl Iterator<Item = &str> {
        [CHECKED].into_iter().chain(self.sums.keys().map(String::as_str).filter(|&name| name != CHECKED))
    }

    fn of(&self, name: &str) -> Sample {
        let seeds = f64::from(self.seeds);
        Sample { share: self.sums.get(name).map_or(0.0, |sum| sum / seeds), seeds }
    }

    /// The share of the workload's seeds in which the oracle had a case.
    fn among(&self, all_seeds: u32) -> Sample {
        let seeds = f64::from(all_seeds);
        Sample { share: f64::from(self.seeds) / seeds, seeds }
    }
}

impl Sample {
    /// The logarithm of the likelihood ratio that the two shares differ, as in a G-test. It takes each seed for
    /// all or nothing, which is the most that seeds can vary.
    fn evidence_against(self, other: Self) -> f64 {
        let common = (self.seeds * self.share + other.seeds * other.share) / (self.seeds + other.seeds);
        let term = |seen: f64, expected: f64| if seen > 1e-9 { seen * (seen / expected).ln() } else { 0.0 };
        let evidence =
            |Self { share, seeds }| seeds * (term(share, common) + term(1.0 - share, 1.0 - common));
        evidence(self) + evidence(other)
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ((workload, oracle), shares) in &self.shares {
            write!(f, "{workload:8} {oracle:14} {:4} of {:4} seeds:", shares.seeds, self.seeds[workload])?;
            shares.names().try_for_each(|name| write!(f, " {name} {:.1}%", 100.0 * shares.of(name).share))?;
            writeln!(f)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracles::Excuse;
    use crate::scenario::WORKLOADS;

    const ORDER: &str = "lock     Order           200 of  200 seeds: checked 60.0% Fault 40.0%\n";

    fn coverage(seeds: u32, cases: &[(Option<Excuse>, u64)]) -> Coverage {
        let mut verdict = Verdict::default();
        if !cases.is_empty() {
            verdict.applied.insert(Oracle::Order, 1);
            verdict.cases.insert(Oracle::Order, cases.iter().copied().collect());
        }
        let mut coverage = Coverage::default();
        (0..seeds).for_each(|_| coverage.add(&["lock"], &verdict, |oracle| oracle == Oracle::Order));
        coverage
    }

    fn shortfalls(seeds: u32, cases: &[(Option<Excuse>, u64)]) -> Vec<String> {
        coverage(seeds, cases).shortfalls(&Coverage::parse(ORDER))
    }

    #[test]
    fn printed_table_can_serve_as_record() {
        assert_eq!(coverage(200, &[(None, 3), (Some(Excuse::Fault), 2)]).to_string(), ORDER);
        assert_eq!(Coverage::parse(ORDER).to_string(), ORDER);
    }

    #[test]
    fn never_exercised_oracle_fails_coverage_only_with_enough_seeds() {
        let shortfalls = |seeds| coverage(seeds, &[]).shortfalls(&Coverage::default());
        assert!(shortfalls(MIN_SEEDS_FOR_RARE_ORACLES - 1).is_empty());
        assert_eq!(shortfalls(MIN_SEEDS), ["Order has applied in only 0 of 25 seeds"]);
    }

    #[test]
    fn oracle_without_cases_in_one_workload_fails() {
        assert!(shortfalls(1, &[]).is_empty());
        assert_eq!(
            shortfalls(5, &[]),
            ["lock: Order has 0% of seeds with a case, and shares.txt records 100%"]
        );
    }

    #[test]
    fn excuse_above_its_ceiling_fails() {
        assert_eq!(
            shortfalls(100, &[(None, 3), (Some(Excuse::Stall), 2)]),
            ["lock: Order has 40% Stall, and shares.txt records 0%"]
        );
    }

    #[test]
    fn checked_share_below_its_floor_fails() {
        let found = shortfalls(100, &[(None, 2), (Some(Excuse::Fault), 6), (Some(Excuse::Stall), 2)]);
        assert_eq!(found[0], "lock: Order has 20% checked, and shares.txt records 60%");
    }

    #[test]
    fn better_shares_and_chance_pass() {
        assert!(shortfalls(1000, &[(None, 1)]).is_empty());
        assert!(shortfalls(100, &[(None, 1), (Some(Excuse::Fault), 1)]).is_empty());
        assert!(shortfalls(2, &[(Some(Excuse::Stall), 1)]).is_empty());
    }

    #[test]
    fn record_has_floor_for_each_workload() {
        let record = Coverage::recorded();
        for workload in WORKLOADS {
            assert!(record.shares[&(workload.to_owned(), "LeaseKept".to_owned())].of(CHECKED).share > 0.5);
            let failover = record.shares.get(&(workload.to_owned(), "Failover".to_owned()));
            assert!(failover.is_none_or(|shares| shares.of(CHECKED).share > 0.25), "{workload}");
        }
    }
}
