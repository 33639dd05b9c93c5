//! The texts of the scripts. Those for the modes of `trustServers` differ in one line, so that a mode costs a request no
//! argument.

use std::sync::{LazyLock, OnceLock};

use quorate_proto::TrustServers;

/// The line that names the mode, in the scripts that depend on it.
const MODE_LINE: &str = "local TRUST = 'none'";

/// A script, for servers that know flags and for the others.
pub(crate) struct Script {
    pub(super) with_flags: ScriptTexts,
    pub(super) plain: ScriptTexts,
}

/// A script from these files. Without the flag, a server of version 7 with full memory would not run it; 6.2 has no
/// flags.
macro_rules! script {
    ($($file:literal),+) => {
        LazyLock::new(|| Script {
            with_flags: ScriptTexts::new(concat!("#!lua flags=allow-oom\n", $(include_str!(concat!("../", $file))),+)),
            plain: ScriptTexts::new(concat!($(include_str!(concat!("../", $file))),+)),
        })
    };
}

pub(super) static OPERATIONS: LazyLock<Script> = script!(
    "prelude.lua",
    "rules.lua",
    "marks.lua",
    "clearing.lua",
    "sharding.lua",
    "renaming.lua",
    "format_1.lua",
    "operations.lua",
    "fast_path.lua",
    "dispatch.lua"
);
pub(crate) static SURVEY: LazyLock<Script> = script!("admin.lua", "survey.lua");
pub(crate) static REMOVE: LazyLock<Script> = script!("admin.lua", "remove.lua");
pub(crate) static PROBE: LazyLock<Script> = script!("probe.lua");
pub(super) static NOTES: LazyLock<Script> = script!("notes.lua");
pub(super) static QUEUE: LazyLock<Script> = script!("queue.lua");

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
