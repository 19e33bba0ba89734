//! Checks that every answer in the history of the clients was true.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Instant;

use crate::Fault;
use crate::history::{Call, Outcome, Socket, Verb, name};

/// When a manager had a fault.
#[derive(Debug)]
pub(crate) struct Outage {
    pub(crate) manager: usize,
    pub(crate) fault: Fault,
    pub(crate) time: Range<Instant>,
}

/// Prints how the calls have ended. `stored` has the names of the secrets that exist after all of them.
///
/// # Panics
/// If an answer breaks a rule.
pub(crate) fn check(calls: &[Call], outages: &[Outage], stored: &BTreeSet<String>) {
    let mut counts = BTreeMap::<_, BTreeMap<_, usize>>::new();
    let mut changes = BTreeMap::new();
    for call in calls {
        let outcomes = counts.entry((call.socket, call.verb)).or_default();
        *outcomes.entry(call.outcome).or_default() += 1;
        // A secret has one creation, and at most one removal.
        if matches!(call.verb, Verb::Create | Verb::Remove) {
            changes.insert((call.secret, call.verb), call);
        }
    }
    for (kind, outcomes) in counts {
        println!("{kind:?}: {outcomes:?}");
        assert!(
            outcomes.contains_key(&Outcome::Done),
            "{kind:?} never succeeds"
        );
    }
    let mut broken = Vec::new();
    for call in calls {
        let [creation, removal] =
            [Verb::Create, Verb::Remove].map(|verb| changes.get(&(call.secret, verb)).copied());
        let rule = denies_a_change(call, creation, removal)
            .or_else(|| misreports_a_change(call, removal, stored.contains(&name(call.secret))))
            .or_else(|| misreports_health(call, outages));
        broken.extend(rule.map(|rule| format!("{rule}: {call:?}")));
    }
    assert!(broken.is_empty(), "{}\n{outages:#?}", broken.join("\n"));
}

/// A read or a removal must see the changes that were acknowledged before it began.
fn denies_a_change(
    call: &Call,
    creation: Option<&Call>,
    removal: Option<&Call>,
) -> Option<&'static str> {
    let must_show = |change: Option<&Call>| {
        change.is_some_and(|change| {
            change.must_show_at(call.manager, call.socket) && change.ended < call.began
        })
    };
    let may_be_removed = removal.is_some_and(|removal| removal.began < call.ended);
    match (call.verb, call.outcome) {
        (Verb::Read, Outcome::NotFound) if must_show(creation) && !may_be_removed => {
            Some("an acknowledged creation is denied")
        }
        (Verb::Read, Outcome::Done) if must_show(removal) => {
            Some("an acknowledged removal is denied")
        }
        (Verb::Remove, Outcome::NotFound) => Some("a change is refused because of an old copy"),
        _ => None,
    }
}

/// A change that has succeeded is stored, and one that has failed is not.
fn misreports_a_change(call: &Call, removal: Option<&Call>, exists: bool) -> Option<&'static str> {
    let is_stored = match call.verb {
        Verb::Create if removal.is_none() => exists,
        Verb::Remove => !exists,
        _ => return None,
    };
    match call.outcome {
        Outcome::Done if !is_stored => Some("an acknowledged change is lost"),
        Outcome::Failed if is_stored => Some("a change that has failed is stored"),
        _ => None,
    }
}

/// Docker's API fails on a manager that is cut off. On the others, an election only delays its reads.
fn misreports_health(call: &Call, outages: &[Outage]) -> Option<&'static str> {
    if call.socket != Socket::Docker {
        return None;
    }
    let mut own = outages
        .iter()
        .filter(|outage| outage.manager == call.manager);
    let is_cut_off = |outage: &Outage| {
        matches!(outage.fault, Fault::CutOff | Fault::Isolated)
            && outage.time.contains(&call.began)
            && outage.time.contains(&call.ended)
    };
    // A manager needs a moment to find the leader again.
    let is_affected = |outage: &Outage| {
        outage.time.start < call.ended && call.began < outage.time.end + crate::PAUSE_MAX
    };
    match (call.verb, call.outcome) {
        (_, Outcome::Done | Outcome::NotFound) if own.any(is_cut_off) => {
            Some("a manager without a leader looks healthy")
        }
        (Verb::Read | Verb::Info, Outcome::Failed | Outcome::Unknown) if !own.any(is_affected) => {
            Some("a read fails although a majority runs")
        }
        _ => None,
    }
}
