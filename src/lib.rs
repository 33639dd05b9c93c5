//! Leader election by a majority of independent Redis servers: hardened Redlock with fencing tokens.
//!
//! # What is not guaranteed
//!
//! - **Clocks must run at the right speed.** At most one candidate leads at any instant, provided that the clocks of
//!   their machines run at the right speed within 0.5 %. The time that they show does not matter. A leader whose clock
//!   stops unnoticed (a paused virtual machine, a restored checkpoint) may believe for a while that it still leads.
//! - **A request that was sent cannot be called back.** It may arrive after the lease has ended. [`Leadership::term`]
//!   protects a resource that compares terms, once it has seen the newer one: claim first, then read, then act.
//! - **This crate cannot stop your work.** [`Election::lead`] drops a future in time, but a thread that blocks goes on,
//!   and so does a task that was spawned. Ask [`Leadership::may_work`] before every act, limit every request by
//!   [`Leadership::remaining`], and stop when [`Leadership::wait`] returns.
//!   Keep a clone of the [`Leadership`] wherever work runs: the lease is not released before the last clone is dropped.
//! - **Without a majority of the voters in reach, nobody leads.** If a majority loses its data at once, the order of
//!   terms depends on wall clocks.
//!
//! `docs/safety.md` has the rest.
//!
//! # Leading
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use quorate::{Election, Leadership, Voters};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), quorate::Error> {
//! // One connection to each server, shared by any number of elections.
//! let voters = Voters::new([
//!     ("a", "redis://redis-a:6379"),
//!     ("b", "redis://redis-b:6379"),
//!     ("c", "redis://redis-c:6379"),
//! ])?;
//! let mut election =
//!     Election::builder("orders-writer").ttl(Duration::from_secs(10)).identity("orders-1").start(&voters)?;
//! // Campaigns, runs the work, drops it when the leadership ends, and campaigns again.
//! election.lead(write_orders).await
//! # }
//!
//! async fn write_orders(leadership: Leadership) {
//!     while leadership.may_work() {
//!         // The resource refuses a smaller term than it has seen.
//!         write_one_order(leadership.term()).await;
//!     }
//! }
//! # async fn write_one_order(_: u64) {}
//! ```
//!
//! [`Election::campaign`] wins a single leadership. `examples/lead.rs` is a complete program, and `examples/controller.rs`
//! is one with kube-rs.
//!
//! # Locking
//!
//! For short work on names that come and go, such as an invoice or a tenant, take a lock: [`Voters::lock`].
//!
//! # Many elections
//!
//! A program that serves many shards or tenants leads its share of them with [`Elections`]. `examples/shards.rs` is a
//! complete program.
//!
//! # Operating
//!
//! `quorate pause`, `switchover` and `history` work for these programs as for the agent. Call [`Election::end`] or
//! [`Elections::end`] before the program exits. Logs are [`tracing`] events. [`Onlooker::events`] and
//! [`Elections::events`] report each change, and `Metrics` has the agent's Prometheus series.
//!
//! # Features
//!
//! Without default features (`default-features = false`) this is the library alone, without the binary's command line,
//! HTTP and configuration. Add the feature `metrics` for `Metrics`, and `config` for `Voters::from_env`. Needs Rust 1.95 or
//! later, and Linux. Without default features it also compiles for macOS, where it has not been run.

#[cfg(feature = "metrics")]
pub use quorate_api::Metrics;
pub use quorate_api::{
    Assignment, Balance, Election, ElectionBuilder, Elections, ElectionsBuilder, Error, Event, EventKind,
    Events, Leadership, Lock, LockBuilder, Locks, LocksBuilder, NotAcquired, Observer, Voters, VotersBuilder,
};
pub use quorate_proto::{EndReason, ResetPolicy, Term, TrustServers};
pub use quorate_runtime::{
    ForeignKey, Leader, Pause, Phase, Role, Snapshot, Tenure, Transition, VoterChangeStage,
    VoterChangeStatus, VoterStanding, VoterStatus,
};

// Released names, which stay. They are not type aliases, because `use StandingWord::Member` does not work through one.
#[doc(hidden)]
pub use self::{Observer as Onlooker, VoterStanding as StandingWord};
