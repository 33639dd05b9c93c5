//! `quorate run` as a process over real servers: its endpoints, what operators do with it, and faults of all
//! kinds.
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod campaigns;
mod chaos;
mod debug_log;
mod example_client;
mod fencing;
mod forms;
mod gates;
mod hostile;
mod http;
mod kit;
mod leases;
mod moved_address;
mod names;
mod one_voter;
mod openapi;
mod operations;
mod promises;
mod recovery;
mod redlock_compat;
mod redlock_failures;
mod reserved;
mod resign;
mod run;
mod sets;
mod slots;
mod upgrade;
mod verify;
mod witnesses;
