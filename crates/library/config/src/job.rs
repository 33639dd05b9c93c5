//! Keeps a job from publishing its lock as the leadership of the service whose configuration it has inherited.

use super::Flags;
use super::keys::ELECTION;
use super::values::Values;

/// If the flags override the configured election, removes the keys that publish that election's leader.
/// `values` holds the file and the environment.
pub(super) fn drop_publishers_of_service(flags: &Flags, values: &mut Values) {
    let Some((_, election)) = flags.values.iter().find(|(key, _)| key.path == ELECTION) else { return };
    let configured = values.get(ELECTION).or(values.get("electionFile"));
    let Some(service) = configured.filter(|service| service.value != *election).cloned() else { return };
    values.entries.retain(|path, entry| match *path {
        // A variable that overrides the service's file may have been set for the job.
        "statusFile" => entry.origin.is_stronger_than(&service.origin),
        _ => !path.starts_with("gates."),
    });
}
