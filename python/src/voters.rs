//! The voters of a program, and its locks.

use std::path::PathBuf;
use std::time::Duration;

use pyo3::prelude::*;
use quorate::VotersBuilder;

use crate::errors;
use crate::home::PerProcess;
use crate::lease::Lease;
use crate::pending::Pending;
use crate::runtime::Service;

/// Each process that uses these voters has connections of its own.
#[pyclass(frozen)]
pub struct Voters {
    builder: VotersBuilder,
    connected: PerProcess<quorate::Voters>,
}

impl Voters {
    pub fn connected(&self, py: Python<'_>) -> PyResult<quorate::Voters> {
        self.connected.get(|| self.builder.clone().build()).map_err(|error| errors::raised(py, error))
    }
}

#[pymethods]
impl Voters {
    #[new]
    #[expect(clippy::too_many_arguments, reason = "Python gives them by name")]
    fn new(
        py: Python<'_>,
        servers: Vec<(String, String)>,
        username: Option<String>,
        password: Option<String>,
        password_file: Option<PathBuf>,
        previous_password_file: Option<PathBuf>,
        ca_file: Option<PathBuf>,
        client_certificate: Option<(PathBuf, PathBuf)>,
        server_name: Option<String>,
    ) -> PyResult<Self> {
        let mut builder = quorate::Voters::builder().allow_single_voter();
        for (name, url) in servers {
            builder = builder.voter(name, url);
        }
        builder = set_if_given(builder, username, VotersBuilder::username);
        builder = set_if_given(builder, password, VotersBuilder::password);
        builder = set_if_given(builder, password_file, VotersBuilder::password_file);
        builder = set_if_given(builder, previous_password_file, VotersBuilder::previous_password_file);
        builder = set_if_given(builder, ca_file, VotersBuilder::ca_file);
        builder = set_if_given(builder, client_certificate, |builder, (chain, key)| {
            builder.client_certificate(chain, key)
        });
        builder = set_if_given(builder, server_name, VotersBuilder::server_name);
        let voters = Self { builder, connected: PerProcess::new() };
        // Reports wrong settings now.
        voters.connected(py)?;
        Ok(voters)
    }

    /// Starts to take a lock. The result is a `Lease`. Durations are in milliseconds.
    #[expect(clippy::too_many_arguments, reason = "Python's side names them")]
    fn lock(
        &self,
        py: Python<'_>,
        name: String,
        wait: Option<u64>,
        only_if_free: bool,
        hold_at_least: u64,
        ttl: u64,
        identity: Option<String>,
        key_prefix: String,
    ) -> PyResult<Pending> {
        let mut lock = self.connected(py)?.lock(name).ttl(Duration::from_millis(ttl)).key_prefix(key_prefix);
        lock = set_if_given(lock, wait.map(Duration::from_millis), quorate::LockBuilder::wait);
        lock = set_if_given(lock, identity, quorate::LockBuilder::identity);
        let service = Service::current()?;
        let take = async move {
            let taken =
                if only_if_free { lock.try_take_explained().await } else { lock.take_explained().await };
            taken.map(|lock| Lease::of_lock(lock, Duration::from_millis(hold_at_least), service))
        };
        Pending::begin(take, Lease::show)
    }
}

pub fn set_if_given<B, T>(builder: B, value: Option<T>, set: impl FnOnce(B, T) -> B) -> B {
    match value {
        Some(value) => set(builder, value),
        None => builder,
    }
}
