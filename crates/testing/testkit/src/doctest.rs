//! Runs an example of the API's documentation against real servers.

use std::error::Error;
use std::time::Duration;

use crate::candidate::Voters;

/// The default, which the examples keep.
const TTL: Duration = Duration::from_secs(10);
/// An example takes milliseconds. This leaves time for several leases to lapse on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Gives the example the names and URLs of three servers that can vote at once. Panics if it fails or hangs.
pub fn run(example: impl AsyncFnOnce(Vec<(&'static str, String)>) -> Result<(), Box<dyn Error>>) {
    let servers = Voters::warmed_up(3, TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime
        .block_on(async { tokio::time::timeout(TIMEOUT, example(servers.urls())).await })
        .unwrap()
        .unwrap();
}
