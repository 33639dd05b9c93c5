//! Servers that never ask, behind a real `HAProxy` with the manual's configuration.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::boot_time;
use quorate_testkit::process::Process;
use quorate_testkit::{TEST_TIMEOUT, TTL, manual};

use super::handover::{Ending, Pair};
use super::worker::Worker;

/// With the interval of the checks, this leaves half of the promised 3 s to a busy machine.
const ACTION: Duration = Duration::from_secs(1);

/// A worker that begins an action for each request, and its port.
fn server() -> (Worker, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    let worker = Worker::start(move || {
        let (mut stream, _) = listener.accept().ok()?;
        let began = boot_time();
        // HAProxy may have closed the connection.
        let _ = stream.write_all(b"done\n");
        Some(began..began + ACTION)
    });
    (worker, port)
}

/// Returns when the proxy knows the standby. It takes every server to be up until the first check.
fn start_proxy(pair: &Pair, ports: [u16; 2], socket: &Path) -> Process {
    let mut backend = manual::blocks("reference/http-api.md", "conf").remove(0);
    let servers = ["10.1.2.3:8080", "10.1.2.4:8080"].into_iter().zip(ports);
    for ((documented, port), agent) in servers.zip([&pair.first, &pair.second]) {
        assert!(backend.contains(documented), "{backend}");
        backend = backend.replace(documented, &format!("127.0.0.1:{port} port {}", agent.address.port()));
    }
    let file = socket.with_extension("cfg");
    let defaults = "defaults\n timeout connect 5s\n timeout client 5s\n timeout server 5s";
    let frontend = format!("frontend clients\n bind {}\n default_backend orders", socket.display());
    std::fs::write(&file, format!("global\n maxconn 100\n{defaults}\n{frontend}\n{backend}")).unwrap();

    let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
    let child = Command::new("haproxy")
        .env("PATH", path)
        .args(["-db", "-f"])
        .arg(file)
        .stderr(Stdio::piped())
        .spawn();
    let mut proxy = Process(child.unwrap_or_else(|error| panic!("{error}: run scripts/tools.sh balancer")));
    let mut log = BufReader::new(proxy.stderr.take().unwrap());
    let is_down = log.by_ref().lines().any(|line| line.unwrap().contains("Server orders/b is DOWN"));
    assert!(is_down, "HAProxy has ended");
    proxy.stderr = Some(log.into_inner());
    proxy
}

#[test]
#[ignore = "tier 3: needs HAProxy"]
fn servers_behind_haproxy_do_not_overlap() {
    for ending in Ending::ALL {
        let pair = Pair::start(TTL, false);
        let [(first, first_port), (second, second_port)] = [server(), server()];
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("proxy");
        let _proxy = start_proxy(&pair, [first_port, second_port], &socket);
        let _client = Worker::start(move || {
            let mut stream = UnixStream::connect(&socket).ok()?;
            stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
            // A request fails while nobody leads.
            let _ = stream.read_to_end(&mut Vec::new());
            None
        });
        pair.assert_no_overlap(&[first, second], ending, "HAProxy");
    }
}
