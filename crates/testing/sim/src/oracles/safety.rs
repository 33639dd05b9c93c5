//! The rules that hold under all faults.

use std::collections::BTreeMap;

use super::{Oracle, Verdict, health};
use crate::faults::{Data, Fault};
use crate::history::{History, Tenure};
use crate::time::{TTL, overlap};

pub(super) fn one_holder(history: &History, verdict: &mut Verdict) {
    let mut last: BTreeMap<&str, &Tenure> = BTreeMap::new();
    // A process that was stalled may get a lease that is over already, and can see that.
    for next in history.tenures.iter().filter(|tenure| tenure.promised_until > tenure.span.start) {
        let Some(before) = last.insert(&next.name, next) else { continue };
        let is_after = before.promised_until.min(before.span.end) <= next.span.start;
        verdict.check(Oracle::OneHolder, is_after && before.term < next.term, || {
            format!("{before:?}, then {next:?}")
        });
    }
}

pub(super) fn pauses(history: &History, verdict: &mut Verdict) {
    for pause in &history.pauses {
        let Some(mut guaranteed) = pause.guaranteed.clone() else { continue };
        // The limit: a pause that only dead or emptied voters had.
        for (span, fault) in history.faults.iter().filter(|(span, _)| overlap(span, &pause.possible)) {
            let loses_data = matches!(fault, Fault::VoterRestart(_, Data::Older | Data::Lost));
            if loses_data && !health::has_majority(history, &(span.start..span.end + TTL)) {
                guaranteed.end = guaranteed.end.min(span.end);
            }
        }
        if guaranteed.is_empty() {
            continue;
        }
        let acts_in_it = |tenure: &&Tenure| {
            tenure.span.start < guaranteed.end && tenure.last_act.is_some_and(|act| act > guaranteed.start)
        };
        let work = history.tenures_of(&pause.name).find(acts_in_it);
        verdict.check(Oracle::Pause, work.is_none(), || format!("in the pause {guaranteed:?}: {work:?}"));
    }
}
