//! A program that takes part in many elections: this one again, as a process of its own, so that its cost can be read.

use std::collections::HashMap;
use std::env;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use quorate::{Assignment, Balance, Elections, Voters};
use tokio::runtime::Builder;
use tokio::sync::oneshot;

use crate::agent::NAMES;
use crate::work::boot;

/// What the process prints, each time with an instant of `CLOCK_BOOTTIME` in nanoseconds.
const LEADS_ALL: &str = "leads all";
const LOST: &str = "lost";
const ENDED: &str = "ended";
/// Longer than any step takes: the first election of empty voters waits for a ttl.
const LIMIT: Duration = Duration::from_mins(3);

/// A running process, killed when dropped.
pub struct Member {
    child: Child,
    /// Closing it ends the process cleanly.
    stdin: Option<ChildStdin>,
    reported: Receiver<String>,
}

impl Member {
    /// Takes part in so many elections, first come, first served.
    pub fn start(elections: usize, ttl: Duration, urls: &[String]) -> Result<Self> {
        Self::start_program(&env::current_exe()?, elections, ttl, urls)
    }

    /// The same with another build of this program.
    pub fn start_program(program: &Path, elections: usize, ttl: Duration, urls: &[String]) -> Result<Self> {
        let mut child = Command::new(program)
            .args(["member", &elections.to_string(), &ttl.as_millis().to_string()])
            .args(urls)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let stdin = child.stdin.take();
        let lines = BufReader::new(child.stdout.take().context("no stdout")?);
        let (sender, reported) = channel();
        thread::spawn(move || lines.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Ok(Self { child, stdin, reported })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// When it was elected in the last of its elections.
    pub fn leads_all(&self) -> Result<Duration> {
        self.hears(LEADS_ALL)
    }

    /// How many elections it has lost since it was last asked.
    pub fn lost(&self) -> usize {
        self.reported.try_iter().filter(|line| line.starts_with(LOST)).count()
    }

    /// Asks it to hand over all elections, and returns when.
    pub fn end(&mut self) -> Result<Duration> {
        let now = boot()?;
        self.stdin = None;
        Ok(now)
    }

    /// When all elections were released.
    pub fn ended(&self) -> Result<Duration> {
        self.hears(ENDED)
    }

    fn hears(&self, beginning: &str) -> Result<Duration> {
        loop {
            let line =
                self.reported.recv_timeout(LIMIT).with_context(|| format!("it never said: {beginning}"))?;
            if let Some(at) = line.strip_prefix(beginning) {
                return Ok(Duration::from_nanos(at.trim().parse()?));
            }
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// What the process does.
pub fn play(arguments: &[&str]) -> Result<()> {
    let [count, ttl_ms, urls @ ..] = arguments else { bail!("member COUNT TTL_MS URL…") };
    let count: usize = count.parse()?;
    let ttl = Duration::from_millis(ttl_ms.parse()?);
    let (closed, mut end) = oneshot::channel();
    thread::spawn(move || {
        // An error ends the input, too.
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        closed.send(())
    });
    Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let voters = Voters::new(NAMES.into_iter().zip(urls.iter().copied()))?;
        let names = (0..count).map(|number| format!("bench-{number}"));
        let mut elections = Elections::builder(names)
            .each(|election| election.ttl(ttl).identity("bench"))
            .balance(Balance::None)
            .start(&voters)?;
        let mut led = HashMap::new();
        loop {
            tokio::select! {
                assignment = elections.next() => match assignment? {
                    Assignment::Lead(leadership) => {
                        led.insert(leadership.election().to_owned(), leadership);
                        if led.len() == count {
                            say(LEADS_ALL)?;
                        }
                    }
                    Assignment::Stop { election, .. } => {
                        say(LOST)?;
                        if let Some(leadership) = led.remove(&election) {
                            tokio::spawn(leadership.resign());
                        }
                    }
                    _ => {}
                },
                _ = &mut end => break,
            }
        }
        for leadership in led.into_values() {
            drop(tokio::spawn(leadership.resign()));
        }
        elections.end().await;
        say(ENDED)
    })
}

fn say(what: &str) -> Result<()> {
    println!("{what} {}", boot()?.as_nanos());
    Ok(())
}
