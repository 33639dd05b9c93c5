//! Checks of load balancers, and `quorate resign`, among several services.

use std::net::SocketAddr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as Name, UnixDatagram};
use std::process::Command;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually, log_lines, send_request};
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::on_isolated_host;
use crate::LONG_TTL;

const WORK: [&str; 2] = ["sleep", "600"];

fn service(election: &str, voters: &Voters, options: &[&str]) -> Launch {
    Launch::exec("here", voters.urls(), LONG_TTL, options, &WORK).election(election)
}

/// With the default port, or another one if that is taken.
fn without_port(launch: Launch) -> Launch {
    launch.without("--listen").without("127.0.0.1:0")
}

/// The path that docs/reference/http-api.md gives the load balancer, for the election `orders`.
fn documented_check() -> &'static str {
    let page = include_str!("../../../docs/reference/http-api.md");
    page.lines().find_map(|line| line.trim().strip_prefix("option httpchk GET ")).unwrap()
}

/// The code, standard output and standard error, with a common file for the election `orders`.
fn resign(arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new(quorate_testkit::program());
    command.env_clear().env("QUORATE_ELECTION", "orders").args(["resign", "--for=10m"]).args(arguments);
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Its port on loopback.
fn local(agent: &Agent) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], agent.address.port()))
}

fn code(agent: &Agent, path: &str) -> u16 {
    send_request(local(agent), path).unwrap().0
}

fn leads(agent: &Agent) -> bool {
    code(agent, "/readyz?role=leader") == 200
}

#[test]
#[ignore = "tier 2"]
fn documented_load_balancer_check_rejects_other_service() {
    on_isolated_host(|| {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let reports = without_port(service("reports", &voters, &[])).start();
        let orders = without_port(service("orders", &voters, &[])).start();
        let job = without_port(service("nightly", &voters, &["--acquire-timeout=5s"])).start();
        eventually("both lead", || leads(&reports) && leads(&orders));
        assert_eq!(reports.address.port(), 9797);
        assert_eq!(code(&reports, documented_check()), 404);
        eventually("its own service passes", || code(&orders, documented_check()) == 200);
        let level = |agent: &Agent| {
            log_lines(&agent.log(), "another process has the default port")[0]["level"]
                .as_str()
                .unwrap()
                .to_lowercase()
        };
        assert_eq!([level(&orders), level(&job)], ["warn", "info"]);
    });
}

#[test]
fn documented_load_balancer_check_passes_in_every_slot() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let both = [(); 2].map(|()| service("orders", &voters, &["--limit=2"]).start());
    eventually("both pass", || both.iter().all(|agent| agent.code(documented_check()) == 200));
}

#[test]
#[ignore = "tier 2"]
fn resign_lists_remaining_leaders_and_resign_all_drains_host() {
    on_isolated_host(|| {
        let (code, out, _) = resign(&["--all"]);
        assert!(code == Some(0) && out.starts_with("no quorate process runs on this host"), "{out}");

        let voters = Voters::warmed_up(3, LONG_TTL);
        let orders = without_port(service("orders", &voters, &[])).start();
        let moved = without_port(service("reports", &voters, &[])).start();
        let [mail, billing, shards] =
            ["mail", "billing", "shard-{0..1}"].map(|name| service(name, &voters, &[]).start());
        let all = [&orders, &moved, &mail, &billing, &shards];
        eventually("all lead", || all.into_iter().all(leads));
        eventually("both shards", || {
            shards.code("/leaderz?election=shard-0&forMs=0")
                + shards.code("/leaderz?election=shard-1&forMs=0")
                == 400
        });
        let standby = service("mail", &voters, &[]).start();

        let (code, out, err) = resign(&[]);
        assert!(code == Some(0) && out.starts_with("election orders: term "), "{out}{err}");
        let named = "this host still leads billing, mail, reports, shard-0, shard-1; `quorate resign --all`";
        assert!(err.contains(named), "{err}");

        // Its port is in no file that the command reads.
        let (code, out, err) = resign(&["--election=billing"]);
        assert!(code == Some(0) && !err.contains("still leads") && !leads(&billing), "{out}{err}");

        let (code, out, err) = resign(&["--all"]);
        assert!(code == Some(0) && out.ends_with("no candidate of this host leads any more\n"), "{out}{err}");
        assert!(out.contains(&format!("reports at {}: term ", local(&moved))), "{out}");
        assert!(!all.into_iter().any(leads));
        assert_eq!(standby.status()["phase"], "resigned");
        assert_eq!(log_lines(&standby.log(), "elected").len(), 0, "it took over for a moment");
    });
}

#[test]
#[ignore = "tier 2"]
fn resign_all_continues_past_failing_candidates_then_fails() {
    on_isolated_host(|| {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let orders = service("orders", &voters, &[]).start();
        let silent = Launch::new("here", voters.urls(), LONG_TTL).election("reports").start();
        // Requests to another address than the usual loopback come from that address.
        stdout_of(Command::new("ip").args(["address", "add", "192.0.2.1/32", "dev", "lo"]));
        let refusing = service("mail", &voters, &[]).listen("192.0.2.1:0").start();
        // Any process can show an address, also one that this host does not have or where nothing listens.
        let _shown = ["quorate/192.0.2.2:1", "quorate/127.0.0.1:1"]
            .map(|name| UnixDatagram::bind_addr(&Name::from_abstract_name(name).unwrap()).unwrap());
        eventually("they lead", || orders.leads() && refusing.leads());
        silent.signal(Signal::SIGSTOP);
        let (code, out, err) = resign(&["--all", "-o", "json"]);
        let report: Value = serde_json::from_str(&out).unwrap();
        assert_eq!((code, &report["agents"][0]["election"]), (Some(1), &json!("orders")), "{out}{err}");
        let failed: Vec<_> = report["failures"].as_array().unwrap().iter().map(|one| &one["agent"]).collect();
        assert_eq!(failed, [&json!(silent.address.to_string()), &json!(refusing.address.to_string())]);
        assert!(err.contains("may still lead") && err.contains("--token-file"), "{err}");
        assert!(!orders.leads() && refusing.leads());
    });
}

#[test]
#[ignore = "tier 2"]
fn resign_all_fails_if_new_leader_appears_meanwhile() {
    on_isolated_host(|| {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let directory = tempfile::tempdir().unwrap();
        let go = directory.path().join("go");
        let line = format!(
            "trap 'until [ -e {} ]; do sleep 0.02; done; exit' TERM; touch {0}.ready; while :; do sleep 0.02 & wait; done",
            go.display()
        );
        let slow = Launch::exec("here", voters.urls(), LONG_TTL, &[], &["sh", "-c", &line]).start();
        eventually("it works", || go.with_extension("ready").exists());
        std::thread::scope(|scope| {
            let resigning = scope.spawn(|| resign(&["--all"]));
            slow.wait_for_log("asked to resign");
            let restarted = service("reports", &voters, &[]).start();
            eventually("it leads", || restarted.leads());
            std::fs::write(&go, "").unwrap();
            let (code, out, err) = resigning.join().unwrap();
            assert!(code == Some(1) && err.contains("this host still leads reports;"), "{out}{err}");
        });
    });
}
