//! Which histories of a workload fire the churn alert. A model writes the series that Prometheus would scrape, and promtool
//! runs the rendered rules on them: real rollouts of ten pods over minutes would take too long. `monitored` has real ones of three.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::alerts::{INJECTED, SEVERAL, assert_cases, spec};

const SCRAPE_SECONDS: usize = 15;

#[derive(Default)]
struct Pod {
    name: String,
    /// Tells it from an earlier pod of the same name.
    address: usize,
    started: usize,
    won: usize,
    won_after_expiry: usize,
}

/// The successor of a leader is always the oldest pod, which a rollout deletes next: the most handovers that there can be.
#[derive(Default)]
struct Workload {
    election: &'static str,
    /// Empty for a single election.
    shards: Vec<String>,
    is_stateful: bool,
    revision: usize,
    /// The oldest first.
    pods: Vec<Pod>,
    /// For each election the address of its leader, and the term.
    leaders: Vec<(usize, usize)>,
    made: usize,
    scrapes: usize,
    series: BTreeMap<String, BTreeMap<usize, usize>>,
}

impl Workload {
    fn deployment(election: &'static str) -> Self {
        Self { election, leaders: vec![(0, 0)], ..Self::default() }
    }

    fn stateful_set() -> Self {
        Self { is_stateful: true, ..Self::deployment("l") }
    }

    fn set(size: usize) -> Self {
        let shards = (0..size).map(|number| format!("shard-{number}")).collect();
        Self { shards, leaders: vec![(0, 0); size], ..Self::deployment("l") }
    }

    fn installed(mut self, replicas: usize) -> Self {
        for ordinal in 0..replicas {
            self.add(ordinal);
            self.scrape();
        }
        self
    }

    fn rolled_out(mut self) -> Self {
        self.revision += 1;
        for ordinal in 0..self.pods.len() {
            if self.is_stateful {
                self.delete(0);
            }
            self.add(ordinal);
            self.scrape();
            if !self.is_stateful {
                self.delete(0);
            }
            self.scrape();
        }
        self
    }

    /// Runs of a `CronJob`, each scraped once.
    fn scheduled(mut self, runs: usize) -> Self {
        for run in 0..runs {
            self.add(0);
            self.pods[0].name = format!("{}-{}-x2k9q", self.election, 29_971_200 + run);
            self.scrape();
            self.delete(0);
            self.scrape();
        }
        self
    }

    /// `kubectl delete pod` for the leader of the first election, once per scrape.
    fn leader_deleted(mut self, times: usize) -> Self {
        for _ in 0..times {
            let leader = self.leader();
            self.delete(leader);
            self.add(self.made);
            self.scrape();
        }
        self
    }

    /// SIGKILL for the leader of the first election, once per scrape. Its container restarts.
    fn leader_killed(mut self, times: usize) -> Self {
        for _ in 0..times {
            let Pod { name, address, .. } = self.pods.remove(self.leader());
            self.pods.push(Pod { name, address, started: self.now(), ..Pod::default() });
            self.pods[0].won_after_expiry += self.hand_over(address);
            self.scrape();
        }
        self
    }

    /// The work of this election fails wherever it runs, once per scrape.
    fn failing(mut self, election: usize, times: usize) -> Self {
        for time in 0..times {
            self.elect(election, time % self.pods.len());
            self.scrape();
        }
        self
    }

    fn now(&self) -> usize {
        self.scrapes * SCRAPE_SECONDS
    }

    fn leader(&self) -> usize {
        self.pods.iter().position(|pod| pod.address == self.leaders[0].0).unwrap()
    }

    fn elect(&mut self, election: usize, pod: usize) {
        self.pods[pod].won += 1;
        self.leaders[election] = (self.pods[pod].address, self.leaders[election].1 + 1);
    }

    /// Returns how many elections the pod at this address had led.
    fn hand_over(&mut self, address: usize) -> usize {
        let led: Vec<_> = (0..self.leaders.len()).filter(|&one| self.leaders[one].0 == address).collect();
        for &election in &led {
            self.elect(election, 0);
        }
        led.len()
    }

    fn add(&mut self, ordinal: usize) {
        self.made += 1;
        let name = if self.is_stateful {
            format!("{}-{ordinal}", self.election)
        } else {
            format!("{}-5d4f6b7c8{}-x{:04}", self.election, self.revision + 4, self.made)
        };
        self.pods.push(Pod { name, address: self.made, started: self.now(), ..Pod::default() });
        if self.pods.len() == 1 {
            (0..self.leaders.len()).for_each(|election| self.elect(election, 0));
        } else if let Some(last) = self.shards.len().checked_sub(1) {
            // Each new pod of a set takes the same shard: again the most that there can be.
            self.elect(last, self.pods.len() - 1);
        }
    }

    fn delete(&mut self, pod: usize) {
        let gone = self.pods.remove(pod);
        if !self.pods.is_empty() {
            self.hand_over(gone.address);
        }
    }

    fn scrape(&mut self) {
        for pod in &self.pods {
            let target = format!(
                r#"namespace="n",quorate_dev_release="release",pod="{}",instance="{}""#,
                pod.name, pod.address
            );
            let mut note = |name: &str, election: &str, more: &str, value| {
                let series = format!(r#"quorate_{name}{{{target},election="{election}"{more}}}"#);
                self.series.entry(series).or_default().insert(self.scrapes, value);
            };
            note("start_timestamp_seconds", self.election, "", pod.started);
            note("set_size", self.election, "", self.leaders.len());
            note("elections_total", self.election, r#",result="won""#, pod.won);
            note("transitions_total", self.election, r#",reason="elected_expired""#, pod.won_after_expiry);
            for (number, (_, term)) in self.leaders.iter().enumerate() {
                note("term", self.shards.get(number).map_or(self.election, String::as_str), "", *term);
            }
        }
        self.scrapes += 1;
    }

    /// In promtool's notation. The pods that are left go on unchanged until `end`.
    fn input(mut self, end: usize) -> Vec<Value> {
        (self.scrapes..=end).for_each(|_| self.scrape());
        let text = |samples: &BTreeMap<usize, usize>| {
            let word = |at: usize| match samples.get(&at) {
                Some(value) => value.to_string(),
                None if at > 0 && samples.contains_key(&(at - 1)) => "stale".to_owned(),
                None => "_".to_owned(),
            };
            (0..=end).map(word).collect::<Vec<_>>().join(" ")
        };
        self.series
            .iter()
            .map(|(series, samples)| json!({"series": series, "values": text(samples)}))
            .collect()
    }
}

/// The alert has fired with these labels, and with no others, until `quiet` scrapes after the last event.
fn case(name: &str, workloads: Vec<Workload>, quiet: usize, fired: &[&str]) -> Value {
    let end = workloads.iter().map(|workload| workload.scrapes).max().unwrap() + quiet;
    let expression =
        r#"group by (election, shard) (count_over_time(ALERTS{alertname="QuorateLeaseChurn"}[1h]))"#;
    let samples: Vec<_> = fired.iter().map(|labels| json!({"labels": labels, "value": 1})).collect();
    json!({
        "name": name,
        "interval": format!("{SCRAPE_SECONDS}s"),
        "input_series": workloads.into_iter().flat_map(|workload| workload.input(end)).collect::<Vec<_>>(),
        "promql_expr_test": [{"expr": expression, "eval_time": format!("{}s", end * SCRAPE_SECONDS), "exp_samples": samples}],
    })
}

fn quiet(name: &str, workload: Workload) -> Value {
    case(name, vec![workload], 2, &[])
}

fn fires(name: &str, workload: Workload) -> Value {
    case(name, vec![workload], 2, &[r#"{election="l"}"#])
}

/// Runs only the rules about churn.
fn assert_all(values: &[&str], cases: &[Value]) {
    let mut rules = spec(values);
    for group in rules["groups"].as_array_mut().unwrap() {
        group["rules"].as_array_mut().unwrap().retain(|rule| rule.to_string().contains("lease_churn"));
    }
    let file = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "15s", "tests": cases});
    assert_cases(&file.to_string(), &rules);
}

fn of(replicas: usize) -> Workload {
    Workload::deployment("l").installed(replicas)
}

#[test]
fn installations_and_rollouts_are_no_churn_even_for_the_lowest_threshold() {
    let values =
        ["--set=prometheusRule.alerts.LeaseChurn.threshold=1,prometheusRule.alerts.LeaseChurn.window=3m"];
    assert_all(
        &values,
        &[
            case("ten replicas, until all has left the window", vec![of(10).rolled_out()], 20, &[]),
            quiet("three rollouts in a row", of(3).rolled_out().rolled_out().rolled_out()),
            quiet("a StatefulSet", Workload::stateful_set().installed(10).rolled_out()),
            fires("one crash", of(3).leader_killed(1)),
        ],
    );
}

#[test]
fn a_leader_that_is_killed_in_a_loop_is_churn_and_a_rollout_is_none() {
    assert_all(
        &[],
        &[
            quiet("a rollout of ten", of(10).rolled_out()),
            quiet("three crashes", of(10).leader_killed(3)),
            fires("four crashes", of(10).leader_killed(4)),
            quiet("three deletions", of(10).leader_deleted(3)),
            fires("four deletions", of(10).leader_deleted(4)),
            fires("each process is scraped once", of(1).leader_killed(4)),
            fires("each pod is scraped once", of(1).leader_deleted(4)),
            fires("deletions after a rollout", of(3).rolled_out().leader_deleted(4)),
            fires("deletions in a StatefulSet", Workload::stateful_set().installed(3).leader_deleted(7)),
            fires("crashes after a rollout of standbys", {
                let mut workload = of(10);
                workload.revision += 1;
                workload.add(0);
                workload.leader_killed(4)
            }),
        ],
    );
}

#[test]
fn the_alert_of_a_set_names_the_shard() {
    let set = |replicas| Workload::set(4).installed(replicas);
    assert_all(
        &SEVERAL,
        &[
            quiet("an installation of ten, and a rollout", set(10).rolled_out()),
            case("one shard fails", vec![set(3).failing(1, 7)], 2, &[r#"{election="l",shard="shard-1"}"#]),
            case(
                "the leader is killed in a loop",
                vec![set(2).leader_killed(6)],
                0,
                &[
                    r#"{election="l",shard="shard-0"}"#,
                    r#"{election="l",shard="shard-1"}"#,
                    r#"{election="l",shard="shard-2"}"#,
                    r#"{election="l",shard="shard-3"}"#,
                ],
            ),
        ],
    );
}

#[test]
fn each_injected_deployment_churns_by_itself() {
    let of = |election| Workload::deployment(election).installed(3);
    let workloads = vec![
        of("billing").leader_deleted(4),
        of("mail").rolled_out(),
        of("reports").leader_killed(2),
        of("search").leader_killed(2),
        Workload::deployment("cleanup").scheduled(8),
    ];
    assert_all(
        &INJECTED,
        &[case("four Deployments and a CronJob", workloads, 2, &[r#"{election="billing"}"#])],
    );
}
