//! Services that lead for as long as they may.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use quorate_api::{Assignment, Election, Elections, ElectionsBuilder, Leadership, Metrics};
use tokio::sync::watch;

use super::scraper::run_with_scraping;
use super::{NAME, WaitRecorder, connect, work};
use crate::process::Process;
use crate::time::{self, NEVER};
use crate::world::VOTER_NAMES;

/// A candidate of one election.
pub async fn candidate(process: Arc<Process>, priority: u16) {
    process.world.history().priorities.insert(process.number, priority);
    let builder =
        Election::builder(NAME).ttl(process.world.ttl()).identity(process.identity()).priority(priority);
    let metrics = Metrics::new();
    let mut election = builder.metrics(&metrics).start(&connect(&process)).unwrap();
    let waiting = WaitRecorder::new(&process, NAME);
    let campaigning = async {
        while let Some(leadership) = process.shutdown.run_until_cancelled(election.campaign()).await {
            lead(&process, leadership.unwrap()).await;
            report_voters(&process, &election);
        }
    };
    let campaigning = run_with_scraping(&process, || metrics.render(), campaigning);
    tokio::join!(campaigning, process.shutdown.cancelled().map(|()| drop(waiting)));
    election.end().await;
}

/// A member of a set whose names change.
pub async fn set_member(process: Arc<Process>, priority: u16, names: watch::Receiver<Vec<String>>) {
    process.world.history().priorities.insert(process.number, priority);
    process.world.history().is_set = true;
    let builder = Elections::builder(names.borrow().clone());
    let metrics = Metrics::new();
    let ttl = process.world.ttl();
    let builder = builder
        .each(|election| election.ttl(ttl).identity(process.identity()).priority(priority).metrics(&metrics));
    run_with_scraping(&process, || metrics.render(), lead_assignments(Arc::clone(&process), builder, names))
        .await;
}

/// Works for each name that a set assigns, until the shutdown.
pub async fn lead_assignments(
    process: Arc<Process>,
    builder: ElectionsBuilder,
    mut names: watch::Receiver<Vec<String>>,
) {
    let mut elections = builder.start(&connect(&process)).unwrap();
    let mut waiting = BTreeMap::new();
    let mut working = FuturesUnordered::new();
    names.mark_changed();

    loop {
        tokio::select! {
            assignment = elections.next() => if let Assignment::Lead(leadership) = assignment.unwrap() {
                working.push(lead(&process, leadership));
            },
            Ok(()) = names.changed() => {
                let names = names.borrow_and_update().clone();
                process.world.history().name_changes.push(time::now());
                waiting.retain(|name, _| names.contains(name));
                for name in &names {
                    waiting.entry(name.clone()).or_insert_with(|| WaitRecorder::new(&process, name));
                }
                elections.set_names(names).unwrap();
            }
            Some(()) = working.next() => {}
            () = process.shutdown.cancelled() => break,
        }
    }

    drop(waiting);
    tokio::join!(elections.end(), working.collect::<()>());
}

fn report_voters(process: &Process, election: &Election) {
    for voter in election.status().voter {
        let index = VOTER_NAMES.iter().position(|&name| name == voter.name).unwrap();
        process.world.history().voter_reports.push((time::now(), process.host.number, index, voter.error));
    }
}

async fn lead(process: &Process, leadership: Leadership) {
    work(process, &leadership, NEVER).await;
    leadership.resign().await;
}
