//! The names of the locks that this process has used last. They only choose a lock's first request, so safety
//! does not depend on this module.

use std::collections::HashMap;

use quorate_host::sync::Mutex;
use quorate_proto::Term;

use crate::control::CandidateControl;

/// At least so many names are remembered, and at most twice as many.
const NAMES_PER_GENERATION: usize = 128;

/// The last use of each name, for all locks of one key prefix.
#[derive(Default)]
pub(crate) struct HeldNames(Mutex<Generations>);

/// What the process last knew of a name.
#[derive(Clone)]
pub(crate) enum LastUse {
    /// This candidate holds the lock with this term, or too few voters have acknowledged its release.
    Held(Term, CandidateControl),
    /// A quorum of voters has acknowledged the release of this term, and nobody has heard of it.
    Released(Term),
    /// Somebody has heard of the last release, or the last request has seen another holder.
    Contended,
}

#[derive(Default)]
struct Generations {
    current: HashMap<Box<str>, LastUse>,
    previous: HashMap<Box<str>, LastUse>,
}

impl HeldNames {
    pub(crate) fn last_use(&self, name: &str) -> Option<LastUse> {
        self.0.lock().get(name).cloned()
    }

    pub(crate) fn record_held(&self, name: &str, term: Term, holder: CandidateControl) {
        self.0.lock().insert(name, LastUse::Held(term, holder));
    }

    /// Does nothing if the process has meanwhile taken the name again.
    pub(crate) fn record_released(&self, name: &str, term: Term, is_heard: bool) {
        let mut names = self.0.lock();
        if !matches!(names.get(name), Some(&LastUse::Held(later, _)) if later > term) {
            names.insert(name, if is_heard { LastUse::Contended } else { LastUse::Released(term) });
        }
    }

    /// Records that a request has seen a holder, unless that may be this process.
    pub(crate) fn record_taken(&self, name: &str) {
        let mut names = self.0.lock();
        if !matches!(names.get(name), Some(LastUse::Held(..))) {
            names.insert(name, LastUse::Contended);
        }
    }
}

impl Generations {
    fn get(&self, name: &str) -> Option<&LastUse> {
        self.current.get(name).or_else(|| self.previous.get(name))
    }

    fn insert(&mut self, name: &str, last_use: LastUse) {
        if let Some(recorded) = self.current.get_mut(name) {
            *recorded = last_use;
            return;
        }
        if self.current.len() == NAMES_PER_GENERATION {
            std::mem::swap(&mut self.current, &mut self.previous);
            self.current.clear();
        }
        self.current.insert(name.into(), last_use);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_latest_names_are_remembered() {
        let names = HeldNames::default();
        let count = 2 * NAMES_PER_GENERATION + 1;
        (0..count).for_each(|number| names.record_taken(&number.to_string()));
        let remembered = (0..count).filter(|number| names.last_use(&number.to_string()).is_some());
        assert!(remembered.eq(NAMES_PER_GENERATION..count));
    }

    #[test]
    fn own_holder_outlasts_earlier_release_and_other_requests() {
        let names = HeldNames::default();
        names.record_held("orders", 8, CandidateControl::detached(8));
        names.record_released("orders", 7, false);
        names.record_taken("orders");
        assert!(matches!(names.last_use("orders"), Some(LastUse::Held(8, _))));
    }
}
