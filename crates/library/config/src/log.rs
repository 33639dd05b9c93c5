//! The settings of the log.

use quorate_proto::words;

/// The format and level of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// The format of each log line.
    pub format: LogFormat,
    /// The least important level that is shown.
    pub level: LogLevel,
}

words! {
    /// The format of each log line.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum LogFormat {
        /// One JSON object per line.
        Json = "json",
        /// Human-readable text.
        Plain = "plain",
        /// Plain on a terminal, JSON elsewhere.
        #[default]
        Auto = "auto",
    }
}

words! {
    /// The least important level that is shown.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum LogLevel {
        /// Logs only failures.
        Error = "error",
        /// Also logs conditions that need attention.
        Warn = "warn",
        /// Also logs every change of state.
        #[default]
        Info = "info",
        /// Also logs every decision.
        Debug = "debug",
        /// Also logs every request and response.
        Trace = "trace",
    }
}
