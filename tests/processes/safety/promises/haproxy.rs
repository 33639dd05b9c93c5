//! Servers that never ask, behind a real `HAProxy`. Its configuration and the candidates' options are the manual's.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use quorate_testkit::candidate::{Launch, boot_time, eventually};
use quorate_testkit::process::Process;
use quorate_testkit::{TEST_TIMEOUT, TTL, manual};
use tempfile::TempDir;
use tokio::net::TcpSocket;

use super::handover::{Ending, Pair};
use super::worker::Worker;

const PAGE: &str = "reference/http-api.md";
/// With the interval of the checks, this leaves half of the promised 3 s to a busy machine.
const ACTION: Duration = Duration::from_secs(1);
/// Long enough that a request is nearly always open when the proxy marks its server as down.
const RESPONSE_DELAY: Duration = Duration::from_millis(200);
/// More than fits into a buffer of the proxy, which must hold such a request, too.
const BODY_BYTES: usize = 32 * 1024;
const FROM_FIRST: &str = "HTTP/1.1 200 first";
const FROM_SECOND: &str = "HTTP/1.1 200 second";

/// Two candidates, and a proxy in front of their servers.
struct Site {
    pair: Pair,
    first_port: u16,
    socket: PathBuf,
    _proxy: Process,
    /// Bound but not listening, so its port refuses connections.
    _closed: TcpSocket,
    _folder: TempDir,
}

impl Site {
    /// Also returns the servers of the leader and of the standby.
    fn start() -> (Self, [Worker; 2]) {
        let [(first, first_port), (second, second_port)] = ["first", "second"].map(start_server);
        let pair = Pair::start_with(TTL, false, |identity, launch| {
            with_documented_options(launch, if identity == "first" { first_port } else { second_port })
        });
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("proxy");
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let proxy = start_proxy(&pair, [first_port, second_port], &closed, &socket);
        (Self { pair, first_port, socket, _proxy: proxy, _closed: closed, _folder: folder }, [first, second])
    }

    /// One connection for all requests, as a client with keep-alive has.
    fn connect(&self) -> BufReader<UnixStream> {
        let client = UnixStream::connect(&self.socket).unwrap();
        client.set_read_timeout(Some(2 * TEST_TIMEOUT)).unwrap();
        BufReader::new(client)
    }
}

/// Reads the head of a request or a response, and returns its first line.
fn read_head(stream: &mut impl BufRead) -> io::Result<String> {
    let lines = stream.lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
    lines.collect::<io::Result<Vec<_>>>()?.into_iter().next().ok_or(io::ErrorKind::UnexpectedEof.into())
}

/// Returns the status line of the response, or the error.
fn post(client: &mut BufReader<UnixStream>) -> String {
    let head = format!("POST / HTTP/1.1\r\nhost: orders\r\ncontent-length: {BODY_BYTES}\r\n\r\n");
    let sent = client.get_mut().write_all((head + &"x".repeat(BODY_BYTES)).as_bytes());
    sent.and_then(|()| read_head(client)).unwrap_or_else(|error| error.to_string())
}

/// Responds with `name` as the reason phrase. Returns when the action began, or `None` for a health check.
fn respond(mut stream: &TcpStream, name: &str) -> io::Result<Option<Duration>> {
    stream.set_read_timeout(Some(TEST_TIMEOUT))?;
    let mut request = BufReader::new(stream);
    let began = read_head(&mut request)?.starts_with("POST ").then(boot_time);
    if began.is_some() {
        request.read_exact(&mut vec![0; BODY_BYTES])?;
        std::thread::sleep(RESPONSE_DELAY);
    }
    let response = format!("HTTP/1.1 200 {name}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    stream.write_all(response.as_bytes())?;
    Ok(began)
}

/// A worker that begins an action for each `POST`, and its port.
fn start_server(name: &'static str) -> (Worker, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    let worker = Worker::start(move || {
        let began = respond(&listener.accept().ok()?.0, name).ok()??;
        Some(began..began + ACTION)
    });
    (worker, port)
}

fn with_documented_options(launch: Launch, port: u16) -> Launch {
    let blocks = manual::blocks(PAGE, "sh");
    let options = blocks.iter().find_map(|block| block.strip_prefix("quorate run --config quorate.yaml"));
    let options = options.unwrap().replace("localhost:8080", &format!("127.0.0.1:{port}"));
    let words: Vec<_> = options.split_whitespace().collect();
    words.chunks(2).fold(launch, |launch, option| launch.flag(option[0], option[1]))
}

/// Returns when the proxy knows the standby. It takes every server to be up until the first check.
fn start_proxy(pair: &Pair, ports: [u16; 2], closed: &TcpSocket, socket: &Path) -> Process {
    let server = |port, check: u16| format!("127.0.0.1:{port} port {check}");
    let mut recipe = manual::blocks(PAGE, "conf").remove(0);
    for (documented, local) in [
        ("bind :80", format!("bind {}", socket.display())),
        ("127.0.0.1:1", closed.local_addr().unwrap().to_string()),
        ("10.1.2.3:8080", server(ports[0], pair.first.address.port())),
        ("10.1.2.4:8080", server(ports[1], pair.second.address.port())),
    ] {
        assert!(recipe.contains(documented), "{recipe}");
        recipe = recipe.replace(documented, &local);
    }
    let file = socket.with_extension("cfg");
    std::fs::write(&file, format!("global\n maxconn 100\n{recipe}")).unwrap();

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
fn servers_behind_haproxy_do_not_overlap_and_lose_no_request() {
    for ending in Ending::ALL {
        let (site, servers) = Site::start();
        let mut client = site.connect();
        let (sender, responses) = mpsc::channel();
        let _client = Worker::start(move || {
            let _ = sender.send(post(&mut client));
            None
        });
        site.pair.assert_no_overlap(&servers, ending, "HAProxy");
        let next = responses.iter().find(|response| response != FROM_FIRST);
        assert_eq!(next.unwrap(), FROM_SECOND, "{ending:?}");
    }
}

#[test]
#[ignore = "tier 3: needs HAProxy"]
fn haproxy_fails_over_if_only_the_server_dies() {
    let (site, [first, _second]) = Site::start();
    let mut client = site.connect();
    assert_eq!(post(&mut client), FROM_FIRST);
    drop(first);
    eventually("the port is closed", || TcpStream::connect(("127.0.0.1", site.first_port)).is_err());
    assert_eq!(post(&mut client), FROM_SECOND);
}
