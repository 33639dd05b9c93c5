//! Leads an election, and does its work only while it leads.
//!
//! ```sh
//! export QUORATE_VOTERS=a=redis://localhost:6379,b=redis://localhost:6380,c=redis://localhost:6381
//! cargo run --package quorate --no-default-features --features config --example lead -- orders-writer
//! ```
//!
//! Start it several times. Ctrl-C and SIGTERM hand over: the work stops, then the lease is released.

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use quorate::{Election, Leadership, Voters};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> ExitCode {
    let Err(error) = take_part().await else { return ExitCode::SUCCESS };
    eprintln!("{error}");
    ExitCode::FAILURE
}

async fn take_part() -> Result<(), Box<dyn Error>> {
    let name = std::env::args().nth(1).ok_or("usage: lead ELECTION")?;
    // The process, not only the host, so that several on one machine can be told apart.
    let identity = format!("lead-{}", std::process::id());
    let mut election = Election::builder(name).identity(identity).start(&Voters::from_env()?)?;

    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    tokio::select! {
        result = election.lead(work) => result?,
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    // Waits for the release. The history says why this program's leadership ended, and no pause waits for it.
    election.end().await;
    println!("released");
    Ok(())
}

/// One act after the other, each with the term for the resource to compare. It is dropped when it must stop.
async fn work(leadership: Leadership) {
    println!("elected: term {}", leadership.term());
    while leadership.may_work() {
        println!("acting in term {}", leadership.term());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
