//! The address of a voter moves to another server, while the old server stays up (protocol.md, "An address
//! that moves"). Forwarders stand for a name or a Service: open connections stay with the old server.
//!
//! All clients have only the documented ACL. The rows of a table run side by side, because they mostly wait.

mod cluster;
mod elections;
mod fixture;
mod healthy;
mod locks;
mod proxy;
mod servers;
mod settling;
mod several_voters;

use std::fmt::Debug;
use std::thread;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, count};

/// A grant waits a tenth of this time for its check, which must suffice on a busy machine.
const TTL: Duration = Duration::from_secs(8);
/// By this time after a move, a candidate that nothing stops has won on the new server.
const TIME_TO_WIN: Duration = Duration::from_secs(12);
/// For how long a holder stays after a move, although somebody waits on the new server.
const SETTLING_TIME: Duration = Duration::from_mins(1);

const MOVED: &str = "the voter's address has moved to another server";
const FOLLOWS: &str = "this process follows the voter's address";

/// Runs the scenario once for each row. A failure names its row.
fn side_by_side<Row: Debug + Send>(rows: impl IntoIterator<Item = Row>, scenario: impl Fn(Row) + Sync) {
    thread::scope(|scope| {
        for row in rows {
            let name = format!("{} {row:?}", thread::current().name().unwrap());
            thread::Builder::new().name(name).spawn_scoped(scope, || scenario(row)).unwrap();
        }
    });
}

/// Asserts how often the process has logged each of these messages.
#[track_caller]
fn assert_logged<const N: usize>(agent: &Agent, expected: [(&str, usize); N]) {
    let log = agent.log();
    let found = expected.map(|(message, _)| (message, count(&log, message)));
    assert_eq!(found, expected, "the log of {}:\n{log}", agent.identity);
}
