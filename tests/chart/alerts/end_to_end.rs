//! End to end, all real: three candidates, voters, Prometheus with the rendered rules, Alertmanager. Nothing
//! fires at a first install, in a quiet run or in a clean rolling restart; frequent leader changes reach a
//! webhook.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_local_redis::{LocalServer, ReservedPort, RestartData};
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use serde_json::{Value, json};

use super::hosts;
use super::monitoring::Monitoring;
use super::rules::rule_spec;

/// Long enough for a machine that is busy with other tests.
const TTL: Duration = Duration::from_secs(4);
/// A period without events, long enough for several scrapes.
const QUIET_PERIOD: Duration = Duration::from_secs(5);
/// On a busy machine renewals are slow, and the alerts about that are rightly pending. They would fire after
/// five minutes. `QuorateNoStandby` is pending until the first standby has stayed for two minutes.
const ALLOWED_PENDING_ALERTS: [&str; 3] = ["QuorateNoStandby", "QuorateRenewSlow", "QuorateRenewHeadroomLow"];

/// The candidates of a Deployment: a Pod is replaced by one with another name.
struct Deployment {
    voters: Voters,
    pods: Vec<Agent>,
    created_pods: usize,
    revision: usize,
}

impl Deployment {
    fn new() -> Self {
        // Voters that never heard of the election: a first install.
        let mut deployment = Self { voters: Voters::new(3), pods: Vec::new(), created_pods: 0, revision: 1 };
        (0..3).for_each(|_| deployment.add());
        deployment
    }

    fn add(&mut self) {
        self.created_pods += 1;
        let name = format!("orders-{}", self.created_pods);
        let launch = Launch::new(&name, self.voters.urls(), TTL);
        self.pods.push(launch.environment("POD_REVISION", &self.revision.to_string()).start());
    }

    fn leader(&self) -> Option<usize> {
        self.pods.iter().position(Agent::leads)
    }

    fn update_scrape_targets(&self, monitoring: &Monitoring) {
        let pods: Vec<_> = self.pods.iter().map(|pod| (pod.identity.as_str(), pod.address)).collect();
        monitoring.scrape(&pods);
    }

    /// Replaces the standbys first and the leader last, each after a new pod is ready.
    fn rolling_restart(&mut self, monitoring: &Monitoring) {
        self.revision += 1;
        for olds in (1..=3).rev() {
            self.add();
            self.update_scrape_targets(monitoring);
            let fresh = self.pods.last().unwrap();
            let series = format!("quorate_is_leader{{pod=\"{}\"}}", fresh.identity);
            eventually("the new one is ready, and scraped", || {
                fresh.code("/readyz?role=any") == 200 && !monitoring.query(&series).is_empty()
            });
            let standby = self.pods[..olds].iter().position(|pod| !pod.leads());
            let gone = self.pods.remove(standby.unwrap_or(0));
            self.update_scrape_targets(monitoring);
            assert_eq!(gone.terminate().0, Some(0));
            eventually("somebody leads", || self.leader().is_some());
        }
    }

    /// Replaces the leader with a pod of the same revision.
    fn evict_leader(&mut self, monitoring: &Monitoring) {
        let mut leader = None;
        eventually("somebody leads", || {
            leader = self.leader();
            leader.is_some()
        });
        assert_eq!(self.pods.remove(leader.unwrap()).terminate().0, Some(0));
        self.add();
        self.update_scrape_targets(monitoring);
    }
}

#[test]
fn only_churn_alert_reaches_webhook() {
    let monitoring = Monitoring::start(&rule_spec(&["--set", "election=orders", "--set", "timing.ttl=4s"]));
    let mut deployment = Deployment::new();
    deployment.update_scrape_targets(&monitoring);

    eventually("the first one leads", || deployment.leader().is_some());
    eventually("Prometheus has seen it", || !monitoring.query("quorate_is_leader == 1").is_empty());
    std::thread::sleep(QUIET_PERIOD);
    eventually("nothing is about to fire", || {
        monitoring.alerts("pending").iter().all(|alert| ALLOWED_PENDING_ALERTS.contains(&alert.as_str()))
    });
    assert_eq!(monitoring.fired(), [""; 0], "a first install, and quiet");

    deployment.rolling_restart(&monitoring);
    eventually("the new ones are scraped", || monitoring.query("quorate_is_leader").len() == 3);
    std::thread::sleep(QUIET_PERIOD);
    assert_eq!(monitoring.fired(), [""; 0], "a clean rolling restart");
    assert!(monitoring.received_alerts().is_empty());

    for evictions in 1..=4 {
        deployment.evict_leader(&monitoring);
        let counted = format!("quorate:lease_churn == {evictions}");
        eventually(&counted, || !monitoring.query(&counted).is_empty());
    }
    eventually("the alert arrives", || !monitoring.received_alerts().is_empty());
    let received_alerts = monitoring.received_alerts();
    assert_eq!(received_alerts[0]["labels"]["alertname"], "QuorateLeaseChurn", "{received_alerts:?}");
    assert_eq!(received_alerts[0]["status"], "firing");
    assert_eq!(
        (
            &received_alerts[0]["labels"]["namespace"],
            &received_alerts[0]["labels"]["election"],
            &received_alerts[0]["labels"]["severity"]
        ),
        (&"space".into(), &"orders".into(), &"warning".into())
    );
    assert!(received_alerts[0]["annotations"]["summary"].is_string(), "{received_alerts:?}");
    // Prometheus sends it before queries find it.
    eventually("it alone has fired", || monitoring.fired() == ["QuorateLeaseChurn"]);
    eventually("the figure is recorded", || {
        !monitoring.query("quorate:lease_churn >= (quorate:lease_churn_threshold == 4)").is_empty()
    });
}

/// The container of a new pod restarts: the same target, whose counter of victories is never above 1.
#[test]
fn crash_loop_of_new_pod_is_churn() {
    /// Four victories after the first are churn. The alert may lag behind the kills.
    const MAX_KILLS: usize = 10;
    let monitoring = Monitoring::start(&rule_spec(&["--set", "election=orders", "--set", "timing.ttl=4s"]));
    let voters = Voters::warmed_up(3, TTL);
    let port = ReservedPort::new().unwrap();
    let address = port.address();
    let start_pod = || Launch::new("orders-1", voters.urls(), TTL).listen(&address.to_string()).start();
    let mut pod = start_pod();
    monitoring.scrape(&[("orders-1", address)]);
    for kills in 0.. {
        eventually("it leads", || pod.leads());
        let start = pod.metric("quorate_start_timestamp_seconds");
        let query = format!("quorate_is_leader == 1 and quorate_start_timestamp_seconds == {start}");
        eventually("Prometheus has seen it", || !monitoring.query(&query).is_empty());
        if monitoring.fired().iter().any(|alert| alert == "QuorateLeaseChurn") {
            assert!(kills >= 3, "after {kills} kills");
            break;
        }
        assert!(kills < MAX_KILLS, "no alert");
        pod.crash();
        pod = start_pod();
    }
}

/// Each crash ends its process before Prometheus knows of it. Only a later candidate is scraped.
#[test]
fn unscraped_crashes_are_churn() {
    let monitoring = Monitoring::start(&rule_spec(&["--set", "election=orders", "--set", "timing.ttl=4s"]));
    let voters = Voters::warmed_up(3, TTL);
    for _ in 0..4 {
        let work = ["sh", "-c", "exit 3"];
        Launch::exec("orders-1", voters.urls(), TTL, &["--on-failure=exit"], &work).assert_refused(3);
    }
    let pod = Launch::new("orders-1", voters.urls(), TTL).start();
    monitoring.scrape(&[("orders-1", pod.address)]);
    eventually("the alert fires", || monitoring.fired().iter().any(|alert| alert == "QuorateLeaseChurn"));
    assert!(!monitoring.query("quorate:lease_churn == 4").is_empty());
}

#[test]
fn quorum_loss_pages_once_and_recovery_warns() {
    let mut voters = Voters::warmed_up(3, TTL);
    let pods =
        ["billing", "mail", "shop"].map(|name| Launch::new(name, voters.urls(), TTL).election(name).start());
    eventually("all lead", || pods.iter().all(Agent::leads));

    // Shorter waits, in the same order.
    let mut rules = hosts::rules();
    for rule in rules["groups"][0]["rules"].as_array_mut().unwrap() {
        match rule["alert"].as_str() {
            Some("QuorateQuorumLost") => rule["for"] = json!("2s"),
            Some("QuorateNoLeader") => rule["for"] = json!("6s"),
            _ => {}
        }
    }

    let targets = pods
        .each_ref()
        .map(|pod| json!({"targets": [pod.address.to_string()], "labels": {"namespace": pod.identity}}));
    let monitoring =
        Monitoring::with_jobs(&rules, &json!([{"job_name": "quorate", "static_configs": targets}]));
    eventually("the terms are recorded", || monitoring.query("quorate:highest_term").len() == pods.len());

    let received_alerts = |name: &str, field: &str| -> BTreeSet<String> {
        let alerts =
            monitoring.received_alerts().into_iter().filter(|alert| alert["labels"]["alertname"] == name);
        alerts.map(|alert| alert.pointer(field).unwrap().as_str().unwrap().to_owned()).collect()
    };

    voters.servers[..2].iter_mut().for_each(LocalServer::kill);
    let inhibited = format!("http://{}/api/v2/alerts?active=false", monitoring.alertmanager);
    eventually("QuorateNoLeader fires for each election, and is inhibited", || {
        let listed = ureq::get(&inhibited).call().unwrap().body_mut().read_to_string().unwrap();
        serde_json::from_str::<Vec<Value>>(&listed).unwrap().len() == pods.len()
    });
    eventually("the page lists all elections", || {
        received_alerts("QuorateQuorumLost", "/labels/election").len() == pods.len()
    });
    assert_eq!(received_alerts("QuorateQuorumLost", "/groupKey").len(), 1);
    assert!(received_alerts("QuorateNoLeader", "/groupKey").is_empty());

    for server in &mut voters.servers[..2] {
        server.restart(RestartData::Empty).unwrap();
    }
    eventually("the reset is reported", || !received_alerts("QuorateEpochReset", "/groupKey").is_empty());
    assert_eq!(received_alerts("QuorateEpochReset", "/labels/severity"), ["warning".to_owned()].into());
}

/// Two elections of one name, each with its own voters, under each other spelling of the namespace.
#[test]
fn namesakes_stay_apart_under_other_namespace_labels() {
    let mut voters = [Voters::warmed_up(1, TTL), Voters::warmed_up(1, TTL)];
    let pods = voters.each_ref().map(|voters| Launch::new("orders-1", voters.urls(), TTL).start());
    eventually("both lead", || pods.iter().all(Agent::leads));

    let labels = ["kubernetes_namespace", "k8s_namespace_name"];
    let jobs = labels.map(|label| {
        let targets = pods.iter().zip(["production", "staging"]);
        let targets = targets
            .map(|(pod, space)| json!({"targets": [pod.address.to_string()], "labels": {label: space}}));
        json!({"job_name": label, "static_configs": targets.collect::<Vec<_>>()})
    });
    let rules = rule_spec(&["--namespace=production", "--set=election=orders,timing.ttl=4s"]);
    let monitoring = Monitoring::with_jobs(&rules, &json!(jobs));
    eventually("each has its own churn", || monitoring.query("quorate:lease_churn").len() == 4);
    std::thread::sleep(QUIET_PERIOD);
    assert_eq!(monitoring.fired(), [""; 0]);

    voters[0].servers[0].kill();
    for label in labels {
        let outage = format!(r#"ALERTS{{alertname="QuorateNoLeader",{label}="production"}}"#);
        eventually(&outage, || !monitoring.query(&outage).is_empty());
    }
}

#[test]
fn plain_rules_name_the_job_that_they_do_not_watch() {
    let voters = Voters::warmed_up(1, TTL);
    let pod = Launch::new("orders-1", voters.urls(), TTL).start();
    let jobs = json!([{"job_name": "workers", "static_configs": [{"targets": [pod.address.to_string()]}]}]);
    let monitoring = Monitoring::with_jobs(&hosts::rules(), &jobs);
    let alert = r#"ALERTS{alertname="QuorateJobNotWatched",job="workers"}"#;
    eventually(alert, || !monitoring.query(alert).is_empty());
}

#[test]
fn only_critical_quorum_alert_inhibits_alerts_of_same_elections() {
    let monitoring = Monitoring::start(&json!({"groups": []}));
    let url = format!("http://{}/api/v2/alerts", monitoring.alertmanager);

    let cases = [
        ("critical", json!({}), "suppressed"),
        ("critical", json!({"election": "x", "election_set": "app"}), "suppressed"),
        ("critical", json!({"election": "x", "election_set": "other"}), "active"),
        ("critical", json!({"job": "other"}), "active"),
        ("critical", json!({"quorate_dev_release": "other"}), "active"),
        ("critical", json!({"kubernetes_namespace": "other"}), "active"),
        ("critical", json!({"k8s_namespace_name": "other"}), "active"),
        ("warning", json!({}), "active"),
        ("info", json!({"election": "x", "election_set": "app"}), "active"),
    ];

    let mut alerts = Vec::new();
    for (number, (severity, own, expected)) in cases.iter().enumerate() {
        let namespace = number.to_string();
        let source = json!({
            "alertname": "QuorateQuorumLost", "namespace": namespace, "severity": severity,
            "election": "app", "election_set": "app",
        });
        let mut target = json!({"alertname": "QuorateNoLeader", "namespace": namespace, "election": "app"});
        target.as_object_mut().unwrap().extend(own.as_object().unwrap().clone());
        alerts.push(json!({"labels": source, "annotations": {"expected": "active"}}));
        alerts.push(json!({"labels": target, "annotations": {"expected": expected}}));
    }

    eventually("Alertmanager takes the alerts", || {
        ureq::post(&url).header("Content-Type", "application/json").send(json!(alerts).to_string()).is_ok()
    });

    let sources =
        || monitoring.received_alerts().into_iter().filter(|alert| alert["labels"]["severity"].is_string());
    eventually("the last source is routed", || sources().any(|alert| alert["labels"]["severity"] == "info"));
    eventually("each alert has its expected state", || {
        let listed = ureq::get(&url).call().unwrap().body_mut().read_to_string().unwrap();
        let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
        listed.iter().filter(|alert| alert["status"]["state"] == alert["annotations"]["expected"]).count()
            == alerts.len()
    });

    for alert in sources() {
        let is_on_shipped_route = alert["groupKey"].as_str().unwrap().contains("severity");
        assert_eq!(is_on_shipped_route, alert["labels"]["severity"] == "critical", "{alert}");
    }
}
