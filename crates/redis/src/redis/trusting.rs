//! The scripts for each mode of `trustServers`. They differ in one line, so that a mode costs a request no argument.

use std::sync::OnceLock;

use quorate_proto::TrustServers;

/// The line that names the mode, in the scripts that depend on it.
const MODE_LINE: &str = "local TRUST = 'none'";

/// The text of a script, and the hash by which it is called.
pub(super) struct ScriptText {
    pub(super) text: String,
    pub(super) hash: String,
}

/// A script's text for each mode, made when it is first needed.
pub(super) struct ScriptTexts {
    source: &'static str,
    by_mode: [OnceLock<ScriptText>; TrustServers::ALL.len()],
}

impl ScriptTexts {
    pub(super) fn new(source: &'static str) -> Self {
        Self { source, by_mode: Default::default() }
    }

    pub(super) fn of(&self, trust: TrustServers) -> &ScriptText {
        self.by_mode[trust as usize].get_or_init(|| {
            let text = self.source.replacen(MODE_LINE, &format!("local TRUST = '{trust}'"), 1);
            ScriptText { hash: redis::Script::new(&text).get_hash().to_owned(), text }
        })
    }
}
