//! Candidates and agents as real processes, on real servers. `tests/exec` has what only `quorate exec` does.
//!
//! | topic | what it has |
//! |---|---|
//! | `elections` | `quorate run`, for one election and for several; each feature in each form |
//! | `agent` | `quorate agent`, its leases and its clients |
//! | `reporting` | how a candidate shows its state: HTTP, publishers for Kubernetes, the debug log |
//! | `steering` | what operators do and are told: `pause`, `switchover`, `resign`, `history` |
//! | `safety` | a yes is a promise: `/verify`, slots, terms at the resource, locks of other libraries |
//! | `faults` | chosen faults: voters that fail or fail over, known failures of others, hostile input |
//! | `chaos` | random faults of processes, clocks and the network: `make chaos` |
//! | `moved_address` | a voter's address moves to another server |
//! | `upgrade` | from the last release to this one, and the stored data of all releases |
//! | `kit` | what other tests rely on in the test kit |
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod chaos;
mod kit;
mod moved_address;
mod upgrade;

mod elections {
    mod campaigns;
    mod forms;
    mod names;
    mod run;
    mod sets;
}

mod agent {
    mod example_client;
    pub mod leases;
}

mod reporting {
    mod debug_log;
    mod http;
    mod openapi;
    mod publishers;
}

mod steering {
    mod operations;
    pub mod reserved;
    mod resign;
}

mod safety {
    mod fencing;
    mod promises;
    mod redlock_compat;
    mod slots;
    pub mod verify;
}

mod faults {
    mod hostile;
    pub mod one_voter;
    mod recovery;
    mod redlock_failures;
    mod witnesses;
}
