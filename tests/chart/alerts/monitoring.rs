//! A real Prometheus and a real Alertmanager with the rendered rules, and a webhook that receives the alerts.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::Process;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::harness::{objects, repo_root, tool};

/// The interval of scrapes and of rule evaluations.
const SCRAPE_INTERVAL: &str = "1s";

/// A third-party program, killed when dropped.
struct Program {
    process: Process,
    log: PathBuf,
}

impl Program {
    fn start(name: &str, folder: &Path, arguments: &[&str]) -> Self {
        let log = folder.join(format!("{name}.log"));
        let child = tool(name)
            .args(arguments)
            .current_dir(folder)
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log).unwrap())
            .spawn()
            .unwrap();
        Self { process: Process(child), log }
    }

    fn wait_until_ready(&mut self, address: SocketAddr) {
        eventually("it takes requests", || {
            let ended = self.process.try_wait().unwrap();
            assert!(ended.is_none(), "{ended:?}: {}", fs::read_to_string(&self.log).unwrap());
            ureq::get(format!("http://{address}/-/ready")).call().is_ok()
        });
    }
}

pub struct Monitoring {
    pub prometheus: SocketAddr,
    pub alertmanager: SocketAddr,
    received_alerts: Arc<Mutex<Vec<Value>>>,
    _programs: [Program; 2],
    _ports: [ReservedPort; 2],
    folder: TempDir,
}

impl Monitoring {
    /// Starts the monitoring stack with these groups of rules.
    pub fn start(rules: &Value) -> Self {
        let files = json!([{"files": ["targets.json"], "refresh_interval": "1s"}]);
        Self::with_jobs(rules, &json!([{"job_name": "quorate", "file_sd_configs": files}]))
    }

    /// With these `scrape_configs`, in place of the targets of [`Self::scrape`].
    pub fn with_jobs(rules: &Value, jobs: &Value) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ports = [ReservedPort::new().unwrap(), ReservedPort::new().unwrap()];
        let [prometheus, alertmanager] = ports.each_ref().map(ReservedPort::address);
        let (webhook, received_alerts) = webhook();

        let write = |name: &str, content: Value| {
            // JSON is YAML.
            fs::write(folder.path().join(name), content.to_string()).unwrap();
        };
        write("rules.yaml", rules.clone());
        write("targets.json", json!([]));
        write(
            "prometheus.yaml",
            json!({
                "global": {"scrape_interval": SCRAPE_INTERVAL, "scrape_timeout": SCRAPE_INTERVAL, "evaluation_interval": SCRAPE_INTERVAL},
                "rule_files": ["rules.yaml"],
                "alerting": {"alertmanagers": [{"static_configs": [{"targets": [alertmanager.to_string()]}]}]},
                "scrape_configs": jobs,
            }),
        );
        write("alertmanager.yaml", shipped_routing(webhook));

        let listen = |address: SocketAddr| format!("--web.listen-address={address}");
        let mut programs = [
            Program::start(
                "prometheus",
                folder.path(),
                &["--config.file=prometheus.yaml", "--storage.tsdb.path=series", &listen(prometheus)],
            ),
            Program::start(
                "prometheus-alertmanager",
                folder.path(),
                // No gossip: it is alone.
                &[
                    "--config.file=alertmanager.yaml",
                    "--storage.path=alerts",
                    "--cluster.listen-address=",
                    &listen(alertmanager),
                ],
            ),
        ];

        programs[0].wait_until_ready(prometheus);
        programs[1].wait_until_ready(alertmanager);
        Self { prometheus, alertmanager, received_alerts, _programs: programs, _ports: ports, folder }
    }

    /// Sets the scrape targets: each pod's name and address.
    pub fn scrape(&self, pods: &[(&str, SocketAddr)]) {
        let target = |(pod, address): &(&str, SocketAddr)| json!({"targets": [address.to_string()], "labels": {"pod": pod, "namespace": "space"}});
        let targets: Vec<_> = pods.iter().map(target).collect();
        // As a whole, because it is watched.
        let fresh = self.folder.path().join("fresh");
        fs::write(&fresh, json!(targets).to_string()).unwrap();
        fs::rename(fresh, self.folder.path().join("targets.json")).unwrap();
    }

    /// Runs an instant query, and returns the labels and value of each series.
    pub fn query(&self, expression: &str) -> Vec<(Value, f64)> {
        let url = format!("http://{}/api/v1/query", self.prometheus);
        let mut response = ureq::get(url).query("query", expression).call().unwrap();
        let response: Value = serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap();
        let result = response["data"]["result"].as_array().unwrap().iter();
        result
            .map(|one| (one["metric"].clone(), one["value"][1].as_str().unwrap().parse().unwrap()))
            .collect()
    }

    /// The alerts in this state, by name.
    pub fn alerts(&self, state: &str) -> Vec<String> {
        let rules = self.query(&format!("ALERTS{{alertstate=\"{state}\"}}"));
        rules.iter().map(|(labels, _)| labels["alertname"].as_str().unwrap().to_owned()).collect()
    }

    /// The alerts that were firing at any time.
    pub fn fired(&self) -> Vec<String> {
        let rules = self.query("count by (alertname) (count_over_time(ALERTS{alertstate=\"firing\"}[1h]))");
        rules.iter().map(|(labels, _)| labels["alertname"].as_str().unwrap().to_owned()).collect()
    }

    /// The alerts that the webhook received, each with the `groupKey` by which a pager tells incidents apart.
    pub fn received_alerts(&self) -> Vec<Value> {
        self.received_alerts.lock().unwrap().clone()
    }
}

/// A file of deploy/monitoring.
pub fn shipped_manifest(name: &str) -> Value {
    objects(&fs::read_to_string(repo_root().join("deploy/monitoring").join(name)).unwrap()).remove(0)
}

/// The shipped configuration of Alertmanager, with the webhook as the user's receiver, and without delays.
fn shipped_routing(webhook: SocketAddr) -> Value {
    let mut routing = shipped_manifest("alertmanager.yaml");
    routing["receivers"][0]["webhook_configs"] = json!([{"url": format!("http://{webhook}/")}]);
    routing["route"]["group_by"] = json!(["alertname", "namespace", "election"]);
    routing["route"]["group_wait"] = json!("0s");
    routing["route"]["group_interval"] = json!("1s");
    routing["route"]["routes"][1]["group_wait"] = json!("0s");
    routing
}

/// Takes what Alertmanager posts, until the test's process ends.
fn webhook() -> (SocketAddr, Arc<Mutex<Vec<Value>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let received_alerts = Arc::new(Mutex::new(Vec::new()));
    let reported = Arc::clone(&received_alerts);
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let posted = read_posted_json(stream.unwrap());
            for mut alert in posted["alerts"].as_array().unwrap().clone() {
                alert["groupKey"] = posted["groupKey"].clone();
                reported.lock().unwrap().push(alert);
            }
        }
    });
    (address, received_alerts)
}

fn read_posted_json(stream: TcpStream) -> Value {
    let mut reader = BufReader::new(stream);
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).unwrap();
        let line = line.trim_end().to_ascii_lowercase();
        if let Some(reported) = line.strip_prefix("content-length: ") {
            length = reported.parse().unwrap();
        }
        if line.is_empty() {
            break;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    reader
        .into_inner()
        .write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
        .unwrap();
    serde_json::from_slice(&body).unwrap()
}
