//! Forwards the library's logs to Python's `logging`.

use std::cell::OnceCell;
use std::fmt::{Debug, Write};

use pyo3::prelude::*;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record as Values};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::runtime::LogQueue;

/// The level WARNING of Python's `logging`.
const WARNING: u8 = 30;

/// One log line, with its numeric level in Python's `logging`.
pub struct Record {
    level: u8,
    message: String,
}

impl Record {
    pub fn warning(message: String) -> Self {
        Self { level: WARNING, message }
    }

    /// Passes the record to the Python logger `quorate`.
    pub fn write(self, py: Python<'_>) -> PyResult<()> {
        py.import("quorate._green")?.call_method1("log", (self.level, self.message)).map(drop)
    }
}

thread_local! {
    /// The queue for this thread's logs. Only the runtime's threads log, and a forked child starts its own
    /// threads.
    static QUEUE: OnceCell<LogQueue> = const { OnceCell::new() };
}

/// Sends the logs of this thread to a queue.
pub fn send_to(queue: &LogQueue) {
    QUEUE.with(|current| {
        // Called once per thread.
        let _ = current.set(queue.clone());
    });
}

/// Installs the subscriber that forwards logs to Python. Called only when the module is loaded, because
/// installing takes a lock that a fork might otherwise find locked.
pub fn install() {
    // An error means that another interpreter of this process has installed the subscriber.
    let _ = tracing::subscriber::set_global_default(ToPython);
}

struct ToPython;

impl Subscriber for ToPython {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("quorate") && *metadata.level() <= Level::INFO
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::INFO)
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = Line::default();
        event.record(&mut line);
        let level = match *event.metadata().level() {
            Level::ERROR => 40,
            Level::WARN => WARNING,
            _ => 20,
        };
        let record = Record { level, message: line.message + &line.fields };
        QUEUE.with(|queue| queue.get().map(|queue| queue.send(record)));
    }

    // The library has no spans.
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Values<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// A log line being formatted: the message, and then its fields as `name=value`.
#[derive(Default)]
struct Line {
    message: String,
    fields: String,
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a string does not fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}
