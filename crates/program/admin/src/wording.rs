//! Formats holders and lists of names for findings, errors and command output.

use std::error::Error;
use std::iter;

use quorate_runtime::Leader;

/// The remedy for a voter with wrong data. Other programs may use its server, so no remedy restarts or
/// flushes it.
pub(crate) const DELETE_DATA_REMEDY: &str =
    "delete Quorate's data at this voter (docs/operate/redis.md#delete-quorates-data)";
/// The remedy for a retired voter that still responds.
pub(crate) const REVOKE_ACCESS_REMEDY: &str = "take away Quorate's access to it, or turn it off if nothing else uses it \
                                   (docs/operate/redis.md#lock-out-old-candidates)";

const MAX_LISTED_NAMES: usize = 5;

/// Joins the first few names with commas, and appends the number of omitted names.
#[must_use]
pub fn abbreviate_names<T: AsRef<str>>(names: &[T]) -> String {
    let first = names.iter().take(MAX_LISTED_NAMES).map(AsRef::as_ref).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Joins names as `a, b and c`.
#[must_use]
pub fn join_names<T: AsRef<str>>(list: &[T]) -> String {
    match list.split_last() {
        None => String::new(),
        Some((only, [])) => only.as_ref().to_owned(),
        Some((end, begin)) => {
            let begin: Vec<&str> = begin.iter().map(AsRef::as_ref).collect();
            format!("{} and {}", begin.join(", "), end.as_ref())
        }
    }
}

/// Formats a holder's identity, cluster and address as `orders-1 (eu, 10.1.2.3:9797)`.
#[must_use]
pub fn holder_name(identity: Option<&str>, location: [Option<&str>; 2]) -> String {
    let name = identity.unwrap_or("(without a name)");
    let location: Vec<&str> = location.into_iter().flatten().collect();
    if location.is_empty() { name.to_owned() } else { format!("{name} ({})", location.join(", ")) }
}

/// Formats a leader as `orders-1, term 7`.
#[must_use]
pub fn leader_with_term(leader: &Leader) -> String {
    format!("{}, term {}", leader.identity.as_deref().unwrap_or("unknown"), leader.term)
}

pub(crate) fn to_strings<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    names.into_iter().map(str::to_owned).collect()
}

/// An error and its causes, in one line.
pub(crate) fn format_error_chain(error: &(dyn Error + 'static)) -> String {
    let chain = iter::successors(Some(error), |&error| error.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Says that these names are held on a former server, and what ends that.
pub(crate) fn describe_reserved(names: &[String]) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    let names: Vec<String> = names.iter().map(|name| quorate_runtime::printable(name)).collect();
    let names = abbreviate_names(&names);
    format!("{names} {verb} {}", quorate_runtime::HELD_ON_FORMER_SERVER)
}
