//! Requests to the voters, and what their responses say about each voter's health.
//!
//! [`send`] sends every request of an election: renewals, polls, grants and releases. [`health_log`] logs a
//! voter's errors and its recovery.

pub(crate) mod ask_all;
pub(crate) mod health_log;
pub(crate) mod idle_polls;
mod marks;
pub(crate) mod pauses;
pub(crate) mod randomness;
pub(crate) mod release_listener;
pub(crate) mod scoped_voter;
pub(crate) mod send;
