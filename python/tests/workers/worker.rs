//! The Rust worker of `test_causes.py`, which describes its arguments and signals.

use std::env;
use std::error::Error;
use std::time::Duration;

use quorate::{Election, Leadership, Voters};
use tokio::signal::unix::{Signal, SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [ending, name, identity, ttl] =
        env::args().skip(1).collect::<Vec<_>>().try_into().map_err(|_| "expected four arguments")?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut trigger = signal(SignalKind::user_defined1())?;
    let voters = Voters::from_env().map_err(|error| error.to_string())?;
    let ttl = Duration::from_secs(ttl.parse()?);
    let mut election = Election::builder(name).identity(identity).ttl(ttl).start(&voters)?;
    println!("started");

    if matches!(ending.as_str(), "error" | "panic" | "resign") {
        let leadership = election.campaign().await?;
        // A task, so that the program outlives a panic, and ends its election.
        let _ = tokio::spawn(async move { end_at(&mut trigger, &ending, leadership).await }).await;
    } else {
        tokio::select! {
            result = election.lead(|leadership| tokio::spawn(work(ending == "late-error", leadership))) => result??,
            _ = terminate.recv() => {}
        }
    }
    election.end().await;
    Ok(())
}

async fn end_at(trigger: &mut Signal, ending: &str, leadership: Leadership) {
    println!("leads");
    trigger.recv().await;
    assert!(ending != "panic", "a bad row");
    if ending == "error" {
        leadership.fail();
    }
    leadership.resign().await;
}

async fn work(fails_late: bool, leadership: Leadership) {
    println!("leads");
    leadership.wait().await;
    if fails_late {
        leadership.fail();
    }
}
