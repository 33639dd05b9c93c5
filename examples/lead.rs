//! Leads an election, and does its work only while it leads.
//!
//! ```sh
//! export QUORATE_VOTERS=a=redis://localhost:6379,b=redis://localhost:6380,c=redis://localhost:6381
//! cargo run --package quorate --no-default-features --features config --example lead
//! ```
//!
//! Start it several times. Ctrl-C and SIGTERM hand over: the running action finishes, then the lease is released.

use std::time::Duration;

use quorate::{Election, Leadership, Voters};
use tokio::signal::ctrl_c;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let voters = Voters::from_env().map_err(|error| error.to_string())?;
    let mut election = Election::builder("orders").start(&voters)?;
    tokio::select! {
        // `lead` drops its work at the next await, but a spawned task goes on.
        result = election.lead(|leadership| tokio::spawn(work(leadership))) => result??,
        _ = terminate.recv() => {}
        _ = ctrl_c() => {}
    }
    // Waits until the task has ended, and releases the lease.
    election.end().await;
    println!("released");
    Ok(())
}

async fn work(leadership: Leadership) {
    println!("elected: term {}", leadership.term());
    while leadership.may_work() {
        println!("acting in term {}", leadership.term());
        tokio::time::sleep(Duration::from_millis(500)).await;
        println!("done");
    }
}
