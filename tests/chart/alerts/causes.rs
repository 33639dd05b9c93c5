//! The churn alert names the cause: for three real faults with a real Prometheus, and for the rest with
//! promtool.

use std::thread;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::manual::page;
use serde_json::{Value, json};

use super::churn::{churn, release_rules, series};
use super::dashboard::panel_query;
use super::hosts;
use super::monitoring::Monitoring;
use super::rules::{ELECTION_SET_ARGS, INJECTED_ARGS, assert_cases, rule_spec, with_ruler_label};

pub const CAUSE_METRIC: &str = "quorate_churn_cause_timestamp_seconds";

/// Each value of the label `cause`, with its words in the alert.
const CAUSES: [(&str, &str); 8] = [
    ("voters", "because voters did not answer or denied the lease"),
    ("stall", "because its host or process stalled"),
    ("work", "because the work failed, exited or was not ready"),
    ("killed", "because its container or process was killed"),
    ("eviction", "because its pod was evicted or deleted"),
    ("operator", "because an operator asked for a handover"),
    ("restarts", "because the service was restarted or resigned"),
    ("unknown", "for an unknown reason"),
];

const POD_A: &str = r#"election="l",pod="a""#;
const POD_B: &str = r#"election="l",pod="b""#;

fn words(cause: &str) -> &'static str {
    CAUSES.iter().find(|(name, _)| *name == cause).unwrap().1
}

/// The causes of the changes of [`churn`], the latest first. `T` in `values` stands for the time of each.
fn causes(labels: &str, causes: &[&str], values: &str) -> Vec<Value> {
    let ranked = |(cause, rank): (&&str, u32)| {
        let labels = format!(r#"{labels},cause="{cause}",rank="{rank}""#);
        series("churn_cause_timestamp_seconds", &labels, &values.replace('T', &(60 - rank).to_string()))
    };
    causes.iter().zip(1..).map(ranked).collect()
}

/// All that a candidate exports about changes with these causes.
fn changes(labels: &str, latest_first: &[&str]) -> Vec<Value> {
    let count = latest_first.len().try_into().unwrap();
    [churn(labels, count), causes(labels, latest_first, "_ Tx40")].concat()
}

/// An alert with these further labels. In `ending`, `{cause}` stands for the words of that cause.
fn alert(mut labels: Value, subject: &str, count: usize, ending: &str) -> Value {
    labels["severity"] = json!("warning");
    labels["namespace"] = json!("n");
    let ending = CAUSES
        .iter()
        .fold(ending.to_owned(), |text, (cause, words)| text.replace(&format!("{{{cause}}}"), words));
    json!({"exp_labels": labels, "exp_annotations": {
        "summary": "Leadership changes hands too often.",
        "description": format!("The leader of {subject} changed {count} times in 15 minutes, not counting rollouts{ending}."),
        "runbook": "docs/reference/alerts.md#quorateleasechurn",
    }})
}

/// Expects these alerts after five minutes.
fn case(input: &[Vec<Value>], alerts: &[Value]) -> Value {
    let check = json!({"eval_time": "5m", "alertname": "QuorateLeaseChurn", "exp_alerts": alerts});
    json!({"interval": "1m", "input_series": input.concat(), "alert_rule_test": [check]})
}

/// Expects one alert, about the election `l`.
fn single_case(input: &[Vec<Value>], count: usize, ending: &str) -> Value {
    case(input, &[alert(json!({"election": "l"}), "n/l", count, ending)])
}

fn assert_all(rules: &Value, cases: &[Value]) {
    assert_cases(&json!({"rule_files": ["rules.yaml"], "tests": cases}).to_string(), rules);
}

#[test]
fn each_cause_has_words_in_alert_and_step_in_runbook() {
    let each = |(cause, words): (&str, &str)| {
        let input = [POD_A, POD_B].map(|pod| changes(pod, &[cause; 4]));
        single_case(&input, 4, &format!(", each time {words}"))
    };
    assert_all(&release_rules(&[]), &CAUSES.map(each));

    let runbooks = page("reference/alerts.md");
    for (cause, words) in CAUSES {
        assert!(runbooks.contains(&format!("\n| {words} | `{cause}` | [")), "{cause}");
    }
}

#[test]
fn alert_says_mostly_only_of_known_cause_of_more_than_half() {
    let cases = [
        (&["work", "voters", "voters", "voters"][..], ", mostly {voters}"),
        (&["stall", "stall", "unknown", "stall", "work"], ", mostly {stall}"),
        (&["work", "work", "voters", "voters"], ", 2 times {voters}, 2 times {work}"),
        (&["work", "work", "voters", "stall"], ", once {stall}, once {voters}, 2 times {work}"),
        (&["unknown", "unknown", "killed", "unknown"], ", once {killed}, 3 times {unknown}"),
    ];
    let cases = cases.map(|(causes, ending)| single_case(&[changes(POD_A, causes)], causes.len(), ending));
    assert_all(&release_rules(&[]), &cases);
}

/// Under vmalert, the alert's count and the recorded causes can come from different evaluations.
#[test]
fn alert_says_mostly_of_one_cause_although_recorded_causes_exceed_its_count() {
    let outdated = |cause: &str, count: u8| {
        let series = format!(r#"quorate:lease_churn_by_cause{{namespace="n",election="l",cause="{cause}"}}"#);
        vec![json!({"series": series, "values": format!("{count}x9")})]
    };
    let present = || changes(POD_A, &["work", "work", "work", "work", "stall"]);
    let cases = [outdated("voters", 3), outdated("unknown", 5)]
        .map(|outdated| single_case(&[present(), outdated], 5, ", mostly {work}"));
    assert_all(&release_rules(&[]), &cases);
}

#[test]
fn each_change_has_one_cause_whatever_candidates_report() {
    let four = || churn(POD_A, 4);
    let cases = [
        // A standby has not learnt the causes yet.
        single_case(
            &[changes(POD_A, &["unknown"; 4]), changes(POD_B, &["stall"; 4])],
            4,
            ", each time {stall}",
        ),
        // The causes were corrected.
        single_case(
            &[four(), causes(POD_A, &["killed"; 4], "_ T stale"), causes(POD_A, &["stall"; 4], "_ _ Tx9")],
            4,
            ", each time {stall}",
        ),
        // No candidate responds, as in a crash loop.
        single_case(
            &[
                four(),
                causes(POD_A, &["unknown"; 4], "_ T stale"),
                causes(POD_A, &["work"; 4], "_ _ T stale"),
            ],
            4,
            ", each time {work}",
        ),
        // Earlier changes have left the window.
        single_case(
            &[
                four(),
                causes(POD_A, &["work"; 9], "_ -900x9").split_off(4),
                causes(POD_A, &["voters"; 4], "_ Tx9"),
            ],
            4,
            ", each time {voters}",
        ),
    ];
    assert_all(&release_rules(&[]), &cases);
}

/// Prometheus may lack the series of causes, for example because a filter drops them.
#[test]
fn alert_claims_nothing_about_changes_without_cause() {
    let cases = [
        single_case(&[churn(POD_A, 4)], 4, ""),
        single_case(&[churn(POD_A, 4), changes(POD_B, &["work"; 2])], 4, ", 2 times {work}"),
        single_case(&[churn(POD_A, 4), changes(POD_B, &["work"; 3])], 4, ", mostly {work}"),
    ];
    assert_all(&release_rules(&[]), &cases);
}

/// One shard has a name with the special characters of `PromQL` and of templates.
#[test]
fn each_shard_has_its_own_cause() {
    const ODD: &str = r#"x\"} or up{a="%d {{ . }} ü'"#;
    let input = |set: &str| {
        let shard = |name: &str, cause| changes(&format!("{set},shard={}", json!(name)), &[cause; 4]);
        [changes(set, &["work"; 4]), shard(ODD, "work"), shard("y", "voters")]
    };
    let endings = [(ODD, ", each time {work}"), ("y", ", each time {voters}")];

    for (rules, set, labels) in [
        (release_rules(&ELECTION_SET_ARGS), r#"election="l""#, json!({"election": "l"})),
        (
            hosts::rules(),
            r#"job="quorate-sets",election="l""#,
            json!({"job": "quorate-sets", "election": "l"}),
        ),
    ] {
        let alerts = endings.map(|(shard, ending)| {
            let mut labels = labels.clone();
            labels["shard"] = json!(shard);
            alert(labels, &format!("{shard} in n/l"), 4, ending)
        });
        assert_all(&rules, &[case(&input(set), &alerts)]);
    }

    for (rules, label, value) in
        [(hosts::rules(), "job", "quorate"), (rule_spec(&INJECTED_ARGS), "quorate_dev_release", "release")]
    {
        let alerts = [endings[0], endings[1], ("app", ", each time {work}")].map(|(name, ending)| {
            alert(json!({label: value, "election": name}), &format!("n/{name}"), 4, ending)
        });
        assert_all(&rules, &[case(&input(&format!(r#"{label}="{value}",election="app""#)), &alerts)]);
    }
}

#[test]
fn namesakes_keep_their_own_causes() {
    let in_cluster = |name: &str, causes: &[&str]| changes(&format!(r#"{POD_A},cluster="{name}""#), causes);
    let of_cluster =
        |name, count, ending| alert(json!({"election": "l", "cluster": name}), "n/l", count, ending);
    let clusters = [in_cluster("east", &["work"; 4]), in_cluster("west", &["stall"; 5])];
    let apart = [of_cluster("east", 4, ", each time {work}"), of_cluster("west", 5, ", each time {stall}")];

    // Other releases record their causes under the same name.
    let recorded = |labels: &str| {
        let series = format!(r#"quorate:lease_churn_by_cause{{election="l",cause="voters",{labels}}}"#);
        vec![json!({"series": series, "values": "9x9"})]
    };
    let own = changes(POD_A, &["work"; 4]);
    let releases =
        [own.clone(), recorded(r#"namespace="m""#), recorded(r#"namespace="n",quorate_dev_release="other""#)];
    assert_all(
        &release_rules(&[]),
        &[case(&clusters, &apart), single_case(&releases, 4, ", each time {work}")],
    );

    let merged = release_rules(&["--set=prometheusRule.alertLabels.cluster=all,namespaces[0]=other"]);
    assert_all(&merged, &[case(&clusters, &[of_cluster("all", 5, ", each time {stall}")])]);

    let labelled = with_ruler_label(release_rules(&["--set=namespaces[0]=other"]));
    assert_all(&labelled, &[case(&[own], &[of_cluster("ruler", 4, ", each time {work}")])]);
}

/// Long enough for a machine that is busy with other tests.
const TTL: Duration = Duration::from_secs(4);
/// The alert's threshold.
const FAULTS: u8 = 4;

fn await_leader(candidates: &[Agent; 2]) -> usize {
    let mut leader = None;
    eventually("somebody leads", || {
        leader = candidates.iter().position(Agent::leads);
        leader.is_some()
    });
    leader.unwrap()
}

fn silence_voters(voters: &Voters, candidates: &[Agent; 2]) {
    await_leader(candidates);
    voters.stop(0..2);
    thread::sleep(TTL);
    voters.resume(0..2);
}

fn stall_leader(candidates: &[Agent; 2]) {
    let leader = await_leader(candidates);
    candidates[leader].signal(Signal::SIGSTOP);
    eventually("the standby takes over", || candidates[1 - leader].leads());
    candidates[leader].signal(Signal::SIGCONT);
    eventually("the former leader stands by", || {
        candidates[leader].sees_leader(&candidates[1 - leader].identity)
    });
}

/// Each election is named after its fault. Prometheus stores only the essential series.
#[test]
fn alert_and_dashboard_name_three_real_faults() {
    let [sound, silent] = [(); 2].map(|()| Voters::warmed_up(3, TTL));
    let folder = tempfile::tempdir().unwrap();
    let runs = folder.path().join("runs");
    let script = format!(r#"echo >>"$0"; [ "$(wc -l <"$0")" -le {FAULTS} ] && exit 3; exec sleep 600"#);
    let work = ["sh", "-c", &script, runs.to_str().unwrap()];

    let hosts = ["host-1", "host-2"];
    let crashing =
        hosts.map(|host| Launch::exec(host, sound.urls(), TTL, &[], &work).election("work").start());
    let cut_off = hosts.map(|host| Launch::new(host, silent.urls(), TTL).election("voters").start());
    let stalling = hosts.map(|host| Launch::new(host, sound.urls(), TTL).election("stall").start());

    let candidates = [&crashing, &cut_off, &stalling].into_iter().flatten();
    let targets: Vec<_> = candidates.map(|candidate| candidate.address.to_string()).collect();
    let job = json!({
        "job_name": "quorate",
        "static_configs": [{"targets": targets, "labels": {"namespace": "production"}}],
        "metric_relabel_configs": hosts::essential_filter(),
    });
    let monitoring = Monitoring::with_jobs(&hosts::rules(), &json!([job]));

    thread::scope(|scope| {
        scope.spawn(|| (0..FAULTS).for_each(|_| silence_voters(&silent, &cut_off)));
        scope.spawn(|| (0..FAULTS).for_each(|_| stall_leader(&stalling)));
    });

    let panel = panel_query("Lease churn by cause", 0);
    for cause in ["work", "voters", "stall"] {
        let is_about_fault = |alert: &Value| {
            alert["labels"]["alertname"] == "QuorateLeaseChurn" && alert["labels"]["election"] == cause
        };
        let first_notification = || monitoring.received_alerts().into_iter().find(is_about_fault);
        eventually(&format!("the alert about {cause} arrives"), || first_notification().is_some());
        let description = first_notification().unwrap()["annotations"]["description"].to_string();
        println!("{description}");
        // The alert may fire before the cause of the last change is known.
        let is_named = |share| description.contains(&format!("rollouts, {share} {}.", words(cause)));
        assert!(is_named("each time") || is_named("mostly"), "{description}");

        let is_shown = |(labels, count): &(Value, f64)| {
            labels["election"] == cause && labels["cause"] == cause && *count >= f64::from(FAULTS)
        };
        eventually(&format!("the panel shows {cause}"), || monitoring.query(&panel).iter().any(is_shown));
    }
    let totals = format!("sum by (election) ({panel}) == on (election) quorate:lease_churn");
    eventually("the causes add up to the alert's count", || monitoring.query(&totals).len() == 3);
}
