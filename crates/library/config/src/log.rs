//! What the log shows.

use quorate_proto::words;

/// How and how much is logged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// The shape of a line.
    pub format: LogFormat,
    /// The least important level that is shown.
    pub level: LogLevel,
}

words! {
    /// The shape of a line in the log.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum LogFormat {
        /// One JSON object a line.
        Json = "json",
        /// For people.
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
        /// Something broke.
        Error = "error",
        /// Something needs attention.
        Warn = "warn",
        /// Every transition.
        #[default]
        Info = "info",
        /// Every decision.
        Debug = "debug",
        /// Every request and response.
        Trace = "trace",
    }
}
