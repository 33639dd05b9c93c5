//! The commands that end by themselves, the configuration and the demo, through the real binary.
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod change_voters;
mod check;
mod config;
mod demo;
mod documented;
mod foreign_passwords;
mod former_voters;
mod inject;
mod inject_advice;
mod inject_choices;
mod inject_edits;
mod inject_elections;
mod inject_once;
mod inject_replicas;
mod inject_stored;
mod registries;
mod reset;
mod reuse;
mod sharded;
mod sharing;
mod status;
mod status_all;
mod trust;
mod usage;
