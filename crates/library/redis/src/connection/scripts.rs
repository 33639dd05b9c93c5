//! The sources of the Lua scripts. Each mode of `trustServers` gets a variant that differs in one line, so
//! that requests need no argument for the mode.

use std::sync::{LazyLock, OnceLock};

use quorate_proto::TrustServers;

/// The line of a script that is replaced to select the mode of `trustServers`.
const TRUST_MODE_LINE: &str = "local TRUST = 'none'";

/// A Lua script in two variants: with a `#!lua` flags header for Redis 7 and later, and without it for older
/// servers.
pub(crate) struct Script {
    pub(super) with_flags: ScriptTexts,
    pub(super) plain: ScriptTexts,
}

/// Concatenates Lua files into one script. The main file runs the other files through a generated
/// `include(file, ...)`, because Redis has no `require`. Each file is a Lua chunk, which gets its inputs as
/// `...` and returns its outputs. A file that a call does not include costs that call nothing.
macro_rules! source {
    ($main:literal) => { include_str!(concat!("../../lua/", $main, ".lua")) };
    ($main:literal, includes $($file:literal),+) => {
        concat!(
            "local function include(file, ...)\n",
            $("if file == '", $file, "' then\n", source!($file), "end\n",)+
            "error('quorate: no file ' .. file)\nend\n",
            source!($main)
        )
    };
}

/// Builds a [`Script`] from Lua files. Without `allow-oom`, Redis 7 would refuse the script when its memory
/// is full. Redis 6.2 supports no flags.
macro_rules! script {
    ($($files:tt)+) => {
        LazyLock::new(|| Script {
            with_flags: ScriptTexts::new(concat!("#!lua flags=allow-oom\n", source!($($files)+))),
            plain: ScriptTexts::new(source!($($files)+)),
        })
    };
}

pub(super) static OPERATIONS: LazyLock<Script> = script!(
    "dispatch", includes "requests", "shared",
    "fast_path/observe", "fast_path/confirm", "fast_path/grant", "fast_path/release", "fast_path/join",
    "rules", "numbers", "fields", "binding", "records", "marks", "clearing", "sharding", "renaming", "format_1",
    "reservations", "operations"
);
pub(crate) static SURVEY: LazyLock<Script> = script!("survey", includes "admin", "format_1");
pub(crate) static REMOVE: LazyLock<Script> = script!("remove", includes "admin", "format_1");
pub(crate) static PROBE: LazyLock<Script> = script!("probe");
pub(super) static NOTES: LazyLock<Script> = script!("notes", includes "history");
pub(super) static QUEUE: LazyLock<Script> = script!("queue");

/// The script that handles requests, without flags and for the default `trustServers`. For tests that read or
/// change it.
#[must_use]
pub fn operations_script() -> &'static str {
    OPERATIONS.plain.source
}

/// The text of a script, and the hash by which it is called.
pub(super) struct ScriptText {
    pub(super) text: String,
    pub(super) hash: String,
}

/// A script's text for each mode of `trustServers`, built on first use.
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
            let text = self.source.replacen(TRUST_MODE_LINE, &format!("local TRUST = '{trust}'"), 1);
            ScriptText { hash: redis::Script::new(&text).get_hash().to_owned(), text }
        })
    }
}
