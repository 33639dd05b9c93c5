//! What `quorate agent` adds to a lock: new names are taken and released through the library and through the agent's
//! Unix socket, in turns, so that both meet the same machine. The client keeps its connection open.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{env, fs, process};

use anyhow::{Context, Result, ensure};
use quorate::Voters;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::runtime::Builder;

use crate::agent::{Agent, NAMES, header, wait};
use crate::figure::{Figure, samples};
use crate::report_figure;

/// The first lock waits until the voters' memories are old enough.
const START_LIMIT: Duration = Duration::from_secs(30);
/// Not counted: connections and script caches warm up.
const WARM_UP: usize = 100;

pub fn measure(urls: &[String]) -> Result<()> {
    let folder = env::temp_dir().join(format!("quorate-bench-{}", process::id()));
    fs::create_dir(&folder)?;
    let measured = measure_on(urls, &folder.join("agent.sock"));
    fs::remove_dir_all(&folder)?;
    measured
}

fn measure_on(urls: &[String], socket: &Path) -> Result<()> {
    let agent = Agent::start_for_leases(urls, socket)?;
    wait("a ready agent", || Ok(agent.send_request("/readyz")?.code == 200))?;
    let (library, leases) = Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let voters = Voters::new(NAMES.into_iter().zip(urls))?;
        // Before connecting: the agent closes a connection that is idle for as long as this may take.
        voters.lock("first").wait(START_LIMIT).take().await?.release().await;
        let client = LeaseClient(BufReader::new(UnixStream::connect(socket).await?));
        // In a task, as in `locks`: the main thread would add a wake-up to the library's times.
        tokio::spawn(in_turns(voters, client)).await?
    })?;
    let library = Figure::of("take and release, through the library", &library[WARM_UP..])?;
    let leases = Figure::of("take and release, through the agent", &leases[WARM_UP..])?;
    let added_ms = leases.p50_ms - library.p50_ms;
    library.print()?;
    leases.print()?;
    report_figure("take and release: what the agent adds to p50", added_ms)
}

/// How long each lock took, through the library and through the agent.
async fn in_turns(voters: Voters, mut client: LeaseClient) -> Result<(Vec<Duration>, Vec<Duration>)> {
    let mut library = Vec::new();
    let mut leases = Vec::new();
    for number in 0..WARM_UP + samples(4000, 200) {
        let began = Instant::now();
        voters.lock(format!("library-{number}")).wait(START_LIMIT).take().await?.release().await;
        library.push(began.elapsed());

        let began = Instant::now();
        let asked = json!({"name": format!("agent-{number}"), "waitMs": START_LIMIT.as_millis()});
        let lease: Value =
            serde_json::from_slice(&client.send_request("POST /leases", &asked.to_string()).await?)?;
        client
            .send_request(&format!("DELETE /leases/{}", lease["id"].as_str().context("no id")?), "")
            .await?;
        leases.push(began.elapsed());
    }
    Ok((library, leases))
}

struct LeaseClient(BufReader<UnixStream>);

impl LeaseClient {
    /// The body of a successful response.
    async fn send_request(&mut self, what: &str, body: &str) -> Result<Vec<u8>> {
        let headers =
            format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
        self.0.write_all(format!("{what} HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(self.0.read_line(&mut head).await? > 0, "the agent closed the connection");
        }
        let mut body = vec![0; header(&head, "content-length").unwrap_or("0").parse()?];
        self.0.read_exact(&mut body).await?;
        ensure!(head.starts_with("HTTP/1.1 2"), "{head}{}", String::from_utf8_lossy(&body));
        Ok(body)
    }
}
