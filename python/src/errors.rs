//! The library's errors as Python's exceptions, whose classes and texts are in package/quorate/errors.py.

use std::time::Duration;

use pyo3::call::PyCallArgs;
use pyo3::prelude::*;
use quorate::{Error, Leader, NotAcquired};
use quorate_api::hosting::Outage;

/// Converts an error of the library into the matching Python exception.
pub fn to_exception(py: Python<'_>, error: impl Into<NotAcquired>) -> PyErr {
    let refused = error.into();
    let outage = Outage::of(&refused).map(|outage| match outage {
        Outage::Mismatch => "mismatch",
        Outage::Refused => "refused",
    });
    let NotAcquired { error, retry_in, .. } = refused;
    let retry_in = retry_in.as_ref().map(Duration::as_secs_f64);

    match error {
        Error::Setting { .. } => exception(py, "SettingError", (error.to_string(),)),
        Error::StillHeld { term } => exception(py, "StillHeldError", (term,)),
        Error::OtherVoters { .. } | Error::OtherFormat { .. } | Error::OtherTrustServers { .. } => {
            exception(py, "OtherVotersError", (error.to_string(),))
        }
        Error::Locked { lock, holder } => {
            let (identity, term, renewed_ago) = holder_fields(holder.map(|holder| *holder));
            exception(py, "TakenError", (lock, identity, term, renewed_ago, retry_in))
        }
        Error::Reserved { lock } => {
            exception(py, "TakenError", (lock, py.None(), py.None(), py.None(), retry_in, 1, true))
        }
        Error::AllLocked { lock, holders } => {
            let limit = holders.len();
            let (identity, term, renewed_ago) = holder_fields(holders.into_iter().flatten().next());
            exception(py, "TakenError", (lock, identity, term, renewed_ago, retry_in, limit))
        }
        Error::VotersMissing { lock, missing } | Error::HolderUnknown { lock, missing } => {
            exception(py, "VotersMissingError", (lock, missing, outage))
        }
        Error::VotersStarted { lock } => exception(py, "VotersStartedError", (lock, retry_in)),
        Error::Undecided { lock, waited, holder } => {
            let (identity, term, renewed_ago) = holder_fields(holder.map(|holder| *holder));
            exception(
                py,
                "UndecidedError",
                (lock, waited.as_secs_f64(), retry_in, identity, term, renewed_ago),
            )
        }
        Error::Overloaded { ref lock, waited, .. } => {
            exception(py, "OverloadedError", (lock, waited.as_secs_f64(), error.to_string()))
        }
        Error::Paused { election, details } => exception(py, "PausedError", (election, details)),
        _ => exception(py, "QuorateError", (error.to_string(),)),
    }
}

/// The holder's identity and term, and the seconds since its last renewal.
fn holder_fields(holder: Option<Leader>) -> (Option<String>, Option<u64>, Option<f64>) {
    let Some(Leader { identity, term, renewed_ago, .. }) = holder else { return (None, None, None) };
    (identity, Some(term), renewed_ago.as_ref().map(Duration::as_secs_f64))
}

/// The exception for a forked child that uses an object of its parent.
pub fn forked(py: Python<'_>) -> PyErr {
    exception(py, "ForkedError", ())
}

/// The exception for reading the result of a cancelled operation.
pub fn cancelled(py: Python<'_>) -> PyErr {
    exception(py, "QuorateError", ("the operation was cancelled",))
}

fn exception<'py>(py: Python<'py>, class: &str, arguments: impl PyCallArgs<'py>) -> PyErr {
    let built = py.import("quorate.errors").and_then(|errors| errors.getattr(class)?.call1(arguments));
    built.map_or_else(|error| error, PyErr::from_value)
}
