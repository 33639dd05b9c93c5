//! A sidecar with the options of `quorate inject` sends its worker's HTTPS or gRPC probe. An open port is not
//! enough.

use std::error::Error;
use std::fs::{self, File};
use std::process::Command;
use std::sync::Arc;

use quorate_testkit::candidate::{Agent, Launch, eventually};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use ureq::http::Response;

use crate::LONG_TTL;
use crate::harness::ExecFixture;
use crate::health::probes::{self, self_signed};

/// It differs from `localhost`, where the worker does not listen.
const POD_IP: &str = "127.0.0.2";

#[derive(Clone, Copy)]
enum Health {
    Good,
    Bad,
    Hanging,
}

/// A server for HTTPS, or else for gRPC, that accepts connections in any health, and ends with the process.
/// Returns its port.
fn worker(is_https: bool, health: watch::Receiver<Health>) -> u16 {
    let mut config = self_signed();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let listener = runtime.block_on(TcpListener::bind((POD_IP, 0))).unwrap();
    let port = listener.local_addr().unwrap().port();
    let accept = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let now = *health.borrow();
            if !is_https {
                tokio::spawn(respond(stream, now));
            } else if let Ok(stream) = acceptor.accept(stream).await {
                tokio::spawn(respond(stream, now));
            }
        }
    };
    std::thread::spawn(move || runtime.block_on(accept));
    port
}

async fn respond(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    health: Health,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut connection = h2::server::handshake(stream).await?;
    let (request, mut sender) = connection.accept().await.ok_or("no request")??;
    let (status, serving) = match health {
        Health::Good => (200, 1),
        Health::Bad if request.method() == "GET" => (503, 0),
        Health::Bad => (200, 2),
        Health::Hanging => return std::future::pending().await,
    };
    let head = Response::builder().status(status).header("grpc-status", 0).body(())?;
    sender.send_response(head, false)?.send_data(vec![0, 0, 0, 0, 2, 0x08, serving].into(), true)?;
    // This sends the response.
    connection.accept().await;
    Ok(())
}

/// Starts the sidecar that is injected for a worker with this liveness probe.
fn sidecar(fixture: &ExecFixture, probe: &Value) -> Agent {
    let pod = json!({"spec": {"containers": [{"name": "work", "livenessProbe": probe}]}});
    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": {"template": pod}});
    fs::write(fixture.path("workload"), workload.to_string()).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["inject", "--no-registry", "--release=leader", "--mode=sidecar"])
        .arg("--options=--health-interval=100ms --health-backoff=100ms")
        .stdin(File::open(fixture.path("workload")).unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let injected: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut launch = Launch::new("one", fixture.voters.urls(), fixture.ttl);
    for word in &injected["spec"]["template"]["spec"]["initContainers"][0]["args"].as_array().unwrap()[1..] {
        let (flag, value) = word.as_str().unwrap().split_once('=').unwrap();
        launch = launch.flag(flag, &value.replace("$(POD_IP)", POD_IP));
    }
    launch.start()
}

fn leads_only_while_healthy(is_https: bool, probe: fn(u16) -> Value, refusal: &str) {
    let fixture = ExecFixture::new(LONG_TTL);
    let (health, seen) = watch::channel(Health::Good);
    let agent = sidecar(&fixture, &probe(worker(is_https, seen)));
    for (fault, why) in [(Health::Bad, refusal), (Health::Hanging, "no answer within 1s")] {
        health.send_replace(Health::Good);
        eventually("it leads", || agent.leads());
        health.send_replace(fault);
        eventually("it hands over", || !agent.leads() && agent.log().contains(why));
    }
}

#[test]
fn sidecar_hands_over_when_https_probe_fails() {
    leads_only_while_healthy(
        true,
        |port| json!({"httpGet": {"port": port, "scheme": "HTTPS"}}),
        "it answers 503",
    );
}

#[test]
fn sidecar_hands_over_when_grpc_probe_fails() {
    leads_only_while_healthy(false, |port| json!({"grpc": {"port": port}}), "NOT_SERVING");
}

#[test]
fn sidecar_sends_probe_headers_without_logging_values() {
    let fixture = ExecFixture::new(LONG_TTL);
    let (port, requests) = probes::server(Some(Arc::new(self_signed())));
    let headers = json!([{"name": "X-Key", "value": "sesame"}]);
    let request = json!({"host": "127.0.0.1", "port": port, "scheme": "HTTPS", "httpHeaders": headers});
    let agent = sidecar(&fixture, &json!({"httpGet": request, "timeoutSeconds": 20}));
    agent.wait_for_log("the work is unhealthy");
    assert!(requests.try_recv().unwrap().contains("X-Key: sesame"));
    assert!(!agent.leads() && !agent.log().contains("sesame"));
}
