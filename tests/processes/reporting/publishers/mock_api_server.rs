//! A web server with prepared responses, which records the requests.

#![expect(clippy::unnecessary_wraps, reason = "an answer is one that might not have been given")]

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A recorded request, with its time on `CLOCK_BOOTTIME`.
#[derive(Clone, Debug)]
pub struct Request {
    pub at: Duration,
    pub method: String,
    pub path: String,
    pub token: String,
    pub body: Value,
}

/// The text of a 429 that comes with the header `Retry-After`.
pub const OVERLOADED: &str = "Too many requests, please try again later.";
/// Longer than a candidate waits by itself after its first failures.
pub const RETRY_AFTER_SECONDS: u64 = 3;

/// The status code and body. With `None`, the server never responds.
pub type MockResponse = Option<(u16, String)>;
type Handler = Box<dyn FnMut(&Request) -> MockResponse + Send>;

/// Stops when dropped.
pub struct MockApiServer {
    pub port: u16,
    requests: Arc<Mutex<Vec<Request>>>,
    handler: Arc<Mutex<Handler>>,
    should_stop: Arc<AtomicBool>,
    folder: TempDir,
}

impl MockApiServer {
    pub fn new(handler: impl FnMut(&Request) -> MockResponse + Send + 'static) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let handler: Arc<Mutex<Handler>> = Arc::new(Mutex::new(Box::new(handler)));
        let should_stop = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&requests), Arc::clone(&handler), Arc::clone(&should_stop));
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (requests, handler, should_stop) = shared.clone();
                if should_stop.load(Ordering::Relaxed) {
                    return;
                }
                std::thread::spawn(move || drop(serve(&stream, &requests, &handler)));
            }
        });
        let api_server = Self { port, requests, handler, should_stop, folder: tempfile::tempdir().unwrap() };
        api_server.write_token("first");
        api_server
    }

    pub fn set_handler(&self, handler: impl FnMut(&Request) -> MockResponse + Send + 'static) {
        *self.handler.lock().unwrap() = Box::new(handler);
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    pub fn writes(&self) -> Vec<Request> {
        self.requests().into_iter().filter(|request| request.method != "GET").collect()
    }

    /// Replaces the token file as the kubelet does.
    pub fn write_token(&self, token: &str) {
        let path = self.folder.path().join("token");
        std::fs::write(path.with_extension("new"), token).unwrap();
        std::fs::rename(path.with_extension("new"), path).unwrap();
    }

    /// From now on the token takes for ever to read: it is a pipe to which nobody writes.
    pub fn hang_token(&self) {
        let path = self.folder.path().join("token");
        std::fs::remove_file(&path).unwrap();
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
    }

    /// A candidate in the pod `a` of the namespace `space`, with these keys of its configuration.
    pub fn candidate(&self, voters: &Voters, ttl: Duration, gates: &[(&str, &str)]) -> Agent {
        self.launch(Launch::new("a", voters.urls(), ttl), gates).start()
    }

    pub fn launch(&self, launch: Launch, gates: &[(&str, &str)]) -> Launch {
        let server = format!("http://127.0.0.1:{}", self.port);
        let config = kubeconfig(&server, &self.folder.path().join("token"));
        let path = self.folder.path().join("kubeconfig");
        std::fs::write(&path, config).unwrap();
        let pod = [("POD_NAME", "a"), ("POD_NAMESPACE", "space"), ("POD_IP", "10.0.0.2"), ("POD_UID", "u")];
        let launch = launch.environment("KUBECONFIG", path.to_str().unwrap());
        pod.iter().chain(gates).fold(launch, |launch, (name, value)| launch.environment(name, value))
    }
}

impl Drop for MockApiServer {
    fn drop(&mut self) {
        self.should_stop.store(true, Ordering::Relaxed);
        // Wakes it up to see that.
        let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port));
    }
}

/// A configuration for this server, with a token from a file.
pub fn kubeconfig(server: &str, token: &Path) -> String {
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "x",
        "clusters": [{"name": "x", "cluster": {"server": server}}],
        "users": [{"name": "x", "user": {"tokenFile": token}}],
        "contexts": [{"name": "x", "context": {"cluster": "x", "user": "x"}}],
    })
    .to_string()
}

fn serve(
    stream: &TcpStream,
    requests: &Mutex<Vec<Request>>,
    handler: &Mutex<Handler>,
) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Ok(());
        }
        let mut words = line.split(' ').map(str::to_owned);
        let method = words.next().unwrap_or_default();
        let path = words.next().unwrap_or_default();

        let mut length = 0;
        let mut token = String::new();
        loop {
            let mut header = String::new();
            reader.read_line(&mut header)?;
            let Some((name, value)) = header.trim().split_once(": ") else { break };
            match name.to_ascii_lowercase().as_str() {
                "content-length" => length = value.parse().unwrap(),
                "authorization" => value.trim_start_matches("Bearer ").clone_into(&mut token),
                _ => {}
            }
        }

        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        let body = serde_json::from_slice(&body).unwrap_or_default();
        let request = Request { at: boot_time(), method, path, token, body };

        // A request is shown once it has had its effect, and in that order.
        let mut handler = handler.lock().unwrap();
        let response = handler(&request);
        requests.lock().unwrap().push(request);
        drop(handler);
        let Some((code, text)) = response else {
            // Until the process that asked has given up.
            return reader.read_to_end(&mut Vec::new()).map(drop);
        };

        let mut stream = stream;
        // As a real API server under load: the pause is in a header, and the body is not JSON.
        let header = if text == OVERLOADED {
            format!("retry-after: {RETRY_AFTER_SECONDS}\r\n")
        } else {
            String::new()
        };
        let response = format!(
            "HTTP/1.1 {code} x\r\n{header}content-type: application/json\r\ncontent-length: {}\r\n\r\n{text}",
            text.len()
        );
        // In one piece: further ones would wait for a delayed acknowledgement.
        stream.write_all(response.as_bytes())?;
    }
}

/// The pod `a` with its labels and annotations, in this version.
pub fn pod(version: &str, labels: &Value, annotations: &Value) -> MockResponse {
    let metadata = json!({"name": "a", "namespace": "space", "resourceVersion": version,
        "labels": labels, "annotations": annotations});
    Some((200, json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata}).to_string()))
}

pub fn no_pods() -> MockResponse {
    Some((200, json!({"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": []}).to_string()))
}

pub fn refusal(code: u16, details: &Value) -> MockResponse {
    // By its reason, and not by its code, is an object known that is not there.
    let reason = if code == 404 { "NotFound" } else { "No" };
    let status = json!({"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code,
        "message": "no", "reason": reason, "details": details});
    Some((code, status.to_string()))
}

/// Serves a pod, and applies the writes to it.
pub fn pod_handler() -> impl FnMut(&Request) -> MockResponse + Send {
    let mut version = 1;
    let mut labels = json!({});
    let mut annotations = json!({});
    move |request| {
        let merge = |into: &mut Value, from: &Value| {
            for (key, value) in from.as_object().into_iter().flatten() {
                if value.is_null() {
                    into.as_object_mut().unwrap().remove(key);
                } else {
                    into[key] = value.clone();
                }
            }
        };

        if request.path.contains("labelSelector") {
            return no_pods();
        }

        if request.method == "PATCH" {
            let named = request.body["metadata"]["resourceVersion"].as_str();
            if named.and_then(|named| named.parse().ok()) != Some(version) {
                return refusal(409, &Value::Null);
            }
            merge(&mut labels, &request.body["metadata"]["labels"]);
            merge(&mut annotations, &request.body["metadata"]["annotations"]);
            version += 1;
        }
        pod(&version.to_string(), &labels, &annotations)
    }
}
