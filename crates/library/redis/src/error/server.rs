//! Turns a server's error reply into a kind of error and a remedy.

use super::{Cause, VoterError, VoterErrorKind};

/// How much of a server's message is kept, in characters.
const MAX_MESSAGE_CHARS: usize = 160;

impl VoterError {
    /// Converts a server's error reply. `code` is the reply's first word, and `message` is the rest.
    pub(crate) fn from_server_error(code: &str, message: &str) -> Self {
        // `NOINFO` and `DAMAGED` are internal codes of Quorate's scripts, so users do not see them.
        match code {
            "NOINFO" => Self::from_reply("ERR", &format!("INFO in a script: {message}")).for_denied_info(),
            "DAMAGED" => Self::with(VoterErrorKind::Other, sanitize(message))
                .with_remedy("somebody edited the data by hand; `quorate reset` removes it"),
            _ => Self::from_reply(code, message),
        }
    }

    fn from_reply(code: &str, message: &str) -> Self {
        // The other errors of Quorate's scripts have no code: their first word is "quorate:".
        let whole = format!("{code} {message}");
        let detail = sanitize(&whole);

        if let Some(error) = Self::from_unknown_command(strip_echoed_arguments(&whole)) {
            return Self { detail, ..error };
        }
        if is_cross_slot(code, message) {
            return Self::with(VoterErrorKind::Cluster, detail)
                .with_problem(
                    "the database is sharded, and puts keys with the same hash tag into different slots",
                )
                .with_remedy("give it the standard hashing policy, or use a database without sharding");
        }

        let kind = kind_from_code(code)
            // Redis 6.2 wraps errors inside a script: "ERR Error running script (call to f_…): @user_script:
            // 12: -OOM …".
            .or_else(|| message.split([' ', '-', ':']).find_map(kind_from_code))
            .or_else(|| kind_from_message(message))
            .unwrap_or(VoterErrorKind::Other);
        let missing_acl_rule =
            (kind == VoterErrorKind::NoPerm).then(|| missing_permission(message)).flatten();
        // The refusal of a command names the user, who may be called `keycloak`.
        let denies_key =
            kind == VoterErrorKind::NoPerm && missing_acl_rule.is_none() && detail.contains("key");
        let cause = denies_key.then_some(Cause::KeyDenied);
        let remedy = remedy_from_message(&whole).map(str::to_owned);
        // The server's own text is long, and explains `HELLO` to the authors of clients.
        let detail = if kind == VoterErrorKind::NoAuth { String::new() } else { detail };
        Self { remedy, missing_acl_rule, cause, ..Self::with(kind, detail) }
    }

    /// Adds the command that grants the missing right to this user, if the server named the right.
    pub(crate) fn for_user(self, username: &str) -> Self {
        let grant = self
            .missing_acl_rule
            .as_ref()
            .map(|right| format!("type `ACL SETUSER {username} {right}` at this server"));
        Self { remedy: grant.or(self.remedy), ..self }
    }
}

/// Whether the server has refused a command because its keys are in several slots. Some servers put `ERR`
/// before the code.
pub(crate) fn is_cross_slot(code: &str, message: &str) -> bool {
    code == "CROSSSLOT" || message.starts_with("CROSSSLOT")
}

fn kind_from_code(code: &str) -> Option<VoterErrorKind> {
    Some(match code {
        "NOAUTH" => VoterErrorKind::NoAuth,
        "WRONGPASS" => VoterErrorKind::WrongPass,
        "NOPERM" => VoterErrorKind::NoPerm,
        "DENIED" => VoterErrorKind::Protected,
        "LOADING" => VoterErrorKind::Loading,
        "BUSY" => VoterErrorKind::Busy,
        "MISCONF" => VoterErrorKind::Misconf,
        "NOREPLICAS" => VoterErrorKind::NoReplicas,
        "READONLY" => VoterErrorKind::ReadOnly,
        "MASTERDOWN" => VoterErrorKind::Replica,
        "OOM" => VoterErrorKind::OutOfMemory,
        "WRONGTYPE" => VoterErrorKind::Malformed,
        "CLUSTERDOWN" | "MOVED" | "ASK" | "TRYAGAIN" => VoterErrorKind::Cluster,
        _ => return None,
    })
}

/// Classifies an error that has no specific code, by its message.
fn kind_from_message(message: &str) -> Option<VoterErrorKind> {
    let has = |words: &str| message.contains(words);
    if has("max number of clients") {
        Some(VoterErrorKind::MaxClients)
    } else if has("user executing the script can't") || has("ACL failure in script") {
        Some(VoterErrorKind::NoPerm)
    } else if has("without any password configured") || has("invalid password") {
        Some(VoterErrorKind::WrongPass)
    } else {
        None
    }
}

/// A specific remedy for server messages that the kind's default remedy does not fit.
fn remedy_from_message(message: &str) -> Option<&'static str> {
    if message.contains("DB index is out of range") {
        Some(
            "the server has fewer databases than the number in the voter's url; leave the number out, or raise `databases`",
        )
    } else if message.contains("SELECT is not allowed in cluster mode") {
        Some(
            "this cluster has only database 0; leave the number out of the voter's url, and use keyPrefix instead",
        )
    } else if message.contains("without any password configured") {
        Some(
            "the server has no password for this user; remove auth for this voter, or set the password on the server",
        )
    } else if message.contains("FUNCTION KILL") {
        Some(
            "it is a function: end it with FUNCTION KILL. If that answers UNKILLABLE, the function has written: wait for its end, \
             or type SHUTDOWN NOSAVE and start the server again",
        )
    } else {
        None
    }
}

/// Extracts the missing permission in ACL syntax: `+select` from "… no permissions to run the 'select'
/// command".
fn missing_permission(message: &str) -> Option<String> {
    let (_, rest) = message.split_once("permissions to run the '")?;
    let (command, _) = rest.split_once('\'')?;
    let is_command = |c: char| c.is_ascii_alphanumeric() || matches!(c, '|' | '-' | '_' | '.');
    (!command.is_empty() && command.chars().all(is_command)).then(|| format!("+{command}"))
}

/// A server's message in one line of limited length, without the arguments that it may echo.
fn sanitize(message: &str) -> String {
    strip_echoed_arguments(message)
        .trim_end_matches([' ', ','])
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(MAX_MESSAGE_CHARS)
        .collect()
}

fn strip_echoed_arguments(message: &str) -> &str {
    message.split_once("with args").map_or(message, |(reported, _echo)| reported)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_omits_arguments_echoed_by_server() {
        let echo = "unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `default`, `s3cret`, ";
        let error = VoterError::from_server_error("ERR", echo);
        assert!(!error.to_string().contains("s3cret"), "{error}");
        assert!(error.to_string().contains("unknown command `HELLO`"), "{error}");
    }

    #[test]
    fn wrapped_script_errors_are_classified() {
        let wrapped = "Error running script (call to f_5a): @user_script:12: @user_script: 12: -OOM command not allowed";
        assert_eq!(VoterError::from_server_error("ERR", wrapped).kind, VoterErrorKind::OutOfMemory);
        let wrapped = "Error running script (call to f_5a): @user_script:12: @user_script: 12: The user executing \
                       the script can't run this command or subcommand";
        assert_eq!(VoterError::from_server_error("ERR", wrapped).kind, VoterErrorKind::NoPerm);
    }

    #[test]
    fn user_name_is_not_taken_for_denied_key() {
        let denies_key =
            |message| VoterError::from_server_error("NOPERM", message).has_cause(Cause::KeyDenied);
        assert!(!denies_key("User keycloak has no permissions to run the 'evalsha' command"));
        assert!(denies_key("User keycloak has no permissions to access the 'quorate:memory' key"));
    }

    #[test]
    fn missing_permission_suggests_acl_setuser() {
        for message in [
            "this user has no permissions to run the 'select' command or its subcommand",
            "User orders has no permissions to run the 'select' command",
        ] {
            let (_, remedy) = VoterError::from_server_error("NOPERM", message).for_user("orders").advice();
            assert_eq!(remedy.as_deref(), Some("type `ACL SETUSER orders +select` at this server"));
        }
        let key = "this user has no permissions to access one of the keys used as arguments";
        let (_, remedy) = VoterError::from_server_error("NOPERM", key).for_user("orders").advice();
        assert!(remedy.is_some_and(|remedy| remedy.contains("docs/operate/redis.md")));
    }
}
