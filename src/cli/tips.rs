//! Tips for commands and flags that people try out of habit, because another tool has them.
//!
//! A tip replaces clap's guess, which goes by spelling and sends `--redis-url` to `--readiness`. The wrong
//! word stays an error, so that there is one way to write each thing.

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use self::Place::{AsCommand, In, WithFlag};

/// Where a tip applies.
#[derive(Clone, Copy)]
enum Place {
    /// In place of the command.
    AsCommand,
    /// After this command.
    In(&'static str),
    /// After any command that has this flag.
    WithFlag(&'static str),
}

/// The place, the wrong words, and the tip. `URL` stands for any URL, and `WORD` for any other argument that
/// is not a flag. The first match counts.
#[rustfmt::skip]
const TIPS: &[(Place, &str, &str)] = &[
    (AsCommand, "start serve campaign elect",
        "'quorate run' starts a candidate, and 'quorate exec -- COMMAND' runs a command on the leader"),
    (AsCommand, "step-down stepdown release",
        "'quorate resign' makes the leader hand over"),
    (AsCommand, "failover handover transfer",
        "'quorate switchover --to NAME' chooses the next leader"),
    (AsCommand, "leader who get list info",
        "'quorate status' shows who leads"),
    (AsCommand, "lock",
        "'quorate exec --election NAME --acquire-timeout 1m -- COMMAND' runs a command under a lock"),
    (AsCommand, "ping validate doctor",
        "'quorate check' tests the configuration and the Redis servers"),
    (In("run"), "WORD",
        "'quorate exec -- COMMAND' runs a command on the leader, and '--election NAME' names the election"),
    (In("exec"), "WORD",
        "put '--' before the command, as in 'quorate exec --election NAME -- COMMAND'"),
    (In("inject"), "-f --file --filename",
        "give the file without a flag, as in 'quorate inject --release NAME FILE'"),
    (In("inject"), "--ttl --lease-duration",
        "write --options '--ttl 15s'"),
    (In("resign"), "--voter",
        "'quorate resign' asks a candidate: run it on the leader's host, or add '--address'; 'quorate switchover' asks the voters"),
    (WithFlag("config"), "-f --file",
        "'--config FILE' names the configuration file"),
    (WithFlag("voter"), "URL --redis --redis-url --redis-addr --url --host --endpoints --voters",
        "write '--voter a=redis://HOST:PORT' (rediss:// for TLS), and repeat the flag for each Redis server"),
    (WithFlag("password-file"), "-a --password --redis-password",
        "use '--password-file FILE' or '--password-env VARIABLE'"),
    (WithFlag("ca-file"), "--tls --cacert --tls-ca-file",
        "for TLS, begin the voter's URL with rediss://, and name your own CA with '--ca-file FILE'"),
    (WithFlag("listen"), "--port",
        "'--listen IP:PORT' sets the address of the HTTP API; the port of Redis is part of '--voter'"),
    // The flags of client-go's example, of Kubernetes' own components, and of controller-runtime.
    (WithFlag("ttl"), "--lease-duration --leader-elect-lease-duration",
        "'--ttl 15s' sets the duration of the lease"),
    (WithFlag("ttl"), "--renew-deadline --retry-period --leader-elect-renew-deadline --leader-elect-retry-period",
        "set only '--ttl', from which Quorate derives this time (docs/start/alternatives.md)"),
    (WithFlag("election"), "--name --lease-name --lease-lock-name --leader-election-id --leader-elect-resource-name",
        "'--election NAME' names the election"),
    (WithFlag("key-prefix"), "--namespace --lease-lock-namespace --leader-election-namespace --leader-elect-resource-namespace",
        "use '--election NAMESPACE/NAME', or keep installations apart with '--key-prefix'"),
    (WithFlag("identity"), "--id",
        "'--identity NAME' names the candidate"),
    (WithFlag("identity"), "--kubeconfig",
        "the election needs no API server; the settings under 'gates' read the variable KUBECONFIG"),
    (WithFlag("voter"), "--leader-elect --leader-elect-resource-lock",
        "leave this flag out: Quorate always elects, and keeps the lease in the Redis servers of '--voter'"),
];

/// Adds the tip for the refused word, if there is one. `command` is the command that was given, if any.
pub(super) fn add(error: &mut clap::Error, command: Option<&Command>) {
    let refused = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        _ => None,
    };
    let Some(ContextValue::String(refused)) = refused else { return };
    let Some(tip) = find(refused, command) else { return };

    // The line of usage repeats clap's guess.
    for guess in [ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand, ContextKind::Usage] {
        error.remove(guess);
    }
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
}

fn find(refused: &str, command: Option<&Command>) -> Option<&'static str> {
    let word = match refused {
        _ if command.is_none() || refused.starts_with('-') => refused,
        _ if refused.contains("://") => "URL",
        _ => "WORD",
    };
    TIPS.iter()
        .find(|(place, words, _)| place.includes(command) && words.split(' ').any(|wrong| wrong == word))
        .map(|(_, _, tip)| *tip)
}

impl Place {
    fn includes(self, command: Option<&Command>) -> bool {
        match (self, command) {
            (AsCommand, _) => command.is_none(),
            (_, None) => false,
            (In(name), Some(command)) => command.get_name() == name,
            (WithFlag(flag), Some(command)) => {
                command.get_arguments().any(|one| one.get_long() == Some(flag) && !one.is_hide_set())
            }
        }
    }
}
