//! A program's voters, from which it starts locks, elections and sets.

use std::path::PathBuf;

use futures_util::FutureExt;
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use quorate::{Error, Leader, TrustServers, VotersBuilder};
use quorate_runtime::admission::Caller;

use crate::election::Election;
use crate::elections::Elections;
use crate::errors;
use crate::lease::Lease;
use crate::lock::LockSettings;
use crate::pace::Pace;
use crate::pending::Pending;
use crate::process_local::PerProcess;
use crate::runtime::Service;
use crate::settings::Settings;

/// The native part of Python's `Voters`. Each process that uses these voters has connections of its own.
#[pyclass(frozen)]
pub struct Voters {
    builder: VotersBuilder,
    connected: PerProcess<quorate::Voters>,
}

impl Voters {
    pub fn connected(&self, py: Python<'_>) -> PyResult<quorate::Voters> {
        self.connected.get(|| self.builder.clone().build()).map_err(|error| errors::to_exception(py, error))
    }
}

#[pymethods]
#[expect(clippy::needless_pass_by_value, reason = "Python's arguments are extracted as values")]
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
        trust_servers: Option<String>,
        former_voters: Vec<(String, String)>,
    ) -> PyResult<Self> {
        let mut builder = quorate::Voters::builder().allow_single_voter();
        for (name, url) in servers {
            builder = builder.voter(name, url);
        }
        for (name, url) in former_voters {
            builder = builder.former_voter(name, url);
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
        // The Python package has already validated `trust_servers`.
        let trust = TrustServers::ALL.iter().find(|trust| Some(trust.word()) == trust_servers.as_deref());
        builder = set_if_given(builder, trust.copied(), VotersBuilder::trust_servers);

        let voters = Self { builder, connected: PerProcess::new() };
        // Build the voters now, so that invalid settings raise at once.
        voters.connected(py)?;
        Ok(voters)
    }

    /// Starts to take a lock on all names. The result is a `Lease`. `is_holder`: the caller has a lock already.
    #[pyo3(signature = (names, settings, pace=None, is_holder=false))]
    fn lock(
        &self,
        py: Python<'_>,
        names: Vec<String>,
        settings: LockSettings,
        pace: Option<&Pace>,
        is_holder: bool,
    ) -> PyResult<Pending> {
        let pace = pace.map(|pace| pace.0.clone());
        let caller =
            if is_holder { Caller::Holder } else { pace.clone().map_or(Caller::Prompt, Caller::Paced) };
        let request = settings.request(&self.connected(py)?, names, caller);
        let only_if_free = settings.only_if_free;
        let min_hold = settings.min_hold();
        let service = Service::current()?;
        let take = async move {
            let locks = request.take(only_if_free).await;
            let untaken = if locks.is_ok() { pace.map(|pace| pace.won()) } else { None };
            (locks.map(|locks| Lease::for_locks(locks, min_hold, service)), untaken)
        };
        Pending::begin(take, |py, (lease, _untaken)| Lease::convert_result(py, lease))
    }

    /// Starts a query of whether the lock is held. The result is a bool.
    fn is_locked(&self, py: Python<'_>, name: String, settings: LockSettings) -> PyResult<Pending> {
        let lock = settings.one(&self.connected(py)?, name);
        Pending::begin(async move { lock.is_locked().await }, |py, is_locked| {
            is_locked.map_err(|error| errors::to_exception(py, error))?.into_py_any(py)
        })
    }

    /// Starts a query of the lock's holders. The result lists the identity, term, name and slot of each
    /// holder.
    fn holders(&self, py: Python<'_>, name: String, settings: LockSettings) -> PyResult<Pending> {
        let lock = settings.one(&self.connected(py)?, name.clone());
        Pending::begin(async move { (name, lock.holders().await) }, |py, (name, holders)| {
            let fields = |(slot, holder): (usize, Option<Leader>)| {
                holder.map(|holder| (holder.identity, Some(holder.term), &name, slot))
            };
            match holders {
                Ok(holders) => holders.into_iter().enumerate().filter_map(fields).collect(),
                // The holder is another kind of Redis lock, or is on a former server, so no identity or term is known.
                Err(Error::Locked { .. } | Error::Reserved { .. }) => vec![(None, None, &name, 0)],
                Err(error) => return Err(errors::to_exception(py, error)),
            }
            .into_py_any(py)
        })
    }

    fn election(slf: Py<Self>, name: String, settings: Settings) -> Election {
        Election::new(slf, name, settings)
    }

    /// Starts to take part in a set of elections.
    fn elections(
        &self,
        py: Python<'_>,
        names: Vec<String>,
        name: String,
        weight: u16,
        is_balanced: bool,
        settings: Settings,
    ) -> PyResult<Elections> {
        Elections::new(py, self, names, name, weight, is_balanced, &settings)
    }

    /// Raises the exception that `lock` would raise for wrong names or settings, without a request. For
    /// `quorate.testing`.
    fn check_lock(&self, py: Python<'_>, names: Vec<String>, settings: LockSettings) -> PyResult<()> {
        let request = settings.without_wait().request(&self.connected(py)?, names, Caller::Prompt);
        let refused = request.take(true).now_or_never().and_then(Result::err);
        raise_if_invalid(py, refused.map(|refused| refused.error))
    }

    /// Raises the exception for an election's invalid name or settings, without a request. For
    /// `quorate.testing`.
    fn check_election(&self, py: Python<'_>, name: String, settings: Settings) -> PyResult<()> {
        raise_if_invalid(
            py,
            settings.configure(quorate::Election::builder(name)).start(&self.connected(py)?).err(),
        )
    }
}

/// Raises `error` only if it reports an invalid setting. With valid settings the library fails with
/// `NoRuntime`, because a Python thread has no tokio runtime.
fn raise_if_invalid(py: Python<'_>, error: Option<Error>) -> PyResult<()> {
    match error {
        Some(error @ Error::Setting { .. }) => Err(errors::to_exception(py, error)),
        _ => Ok(()),
    }
}

pub fn set_if_given<B, T>(builder: B, value: Option<T>, set: impl FnOnce(B, T) -> B) -> B {
    match value {
        Some(value) => set(builder, value),
        None => builder,
    }
}
