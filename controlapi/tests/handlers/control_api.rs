//! Compares the control API with recorded responses of SwarmKit.
//!
//! `../fixtures/control-api-cases*.tsv` contain requests and SwarmKit's responses, each recorded on a new store with the given
//! fixtures. The header of the first file explains the format. This test runs every row, and expects the same code, result
//! and text; the text may continue after `; `. `cases/differences.rs` lists the intended differences with their reasons. A
//! difference that no longer occurs fails the test.
//!
//! Each request also goes to a follower, and to a follower that has no state.

use controlapi::{Code, Control, Refusal};
use proposer::Follower;
use serde_json::Value;

use crate::cases::{Case, Cluster, OK, differences, read};
use crate::stores::open;

#[test]
fn every_row_has_swarmkits_response() {
    let (fixtures, cases) = read();
    let mut failures = Vec::new();
    let mut differences = differences::Tally::new();
    for case in &cases {
        let mut cluster = Cluster::new();
        cluster.set_up(&fixtures, &case.setup);
        if let Err(what) = check(&cluster, case, &mut differences) {
            failures.push(format!(
                "{}: {} {} {}\n    {what}",
                case.place,
                case.rpc,
                case.setup.join(" "),
                case.request
            ));
        }
    }
    println!("{} rows ran", cases.len());
    assert!(
        failures.is_empty(),
        "{} rows differ:\n{}",
        failures.len(),
        failures.join("\n")
    );
    differences.check_all_occurred();
}

fn check(
    cluster: &Cluster,
    case: &Case,
    differences: &mut differences::Tally,
) -> Result<(), String> {
    let request = cluster.fill(&case.request);
    let stateless = Control::new(open(Follower::new()));
    let others =
        [&cluster.follower, &stateless].map(|other| Cluster::call_on(other, &case.rpc, &request));
    let answer = cluster.call(&case.rpc, &request);
    check_followers(&case.rpc, &answer, &others)?;
    let (code, text) = match &answer {
        Ok(_) => (OK.to_owned(), String::new()),
        Err(refusal) => (format!("{:?}", refusal.code()), refusal.to_string()),
    };
    let expected = cluster.fill(&case.message);
    let intended = differences.expected(case, &expected);
    let (expected_code, expected_text) = intended.unwrap_or((case.code, expected));
    if code != expected_code {
        return Err(format!(
            "{code} {text:?}, not {expected_code} {expected_text:?}"
        ));
    }
    match answer {
        Err(_) if crate::cases::is_same_text(&expected_text, &text) => Ok(()),
        Err(_) => Err(format!("{text:?}, not {expected_text:?}")),
        Ok(response) => crate::cases::compare(&case.rpc, &cluster.fill(&case.result), response),
    }
}

/// A follower reads like the leader. It refuses everything else, as does a follower without a state, unless the request itself is wrong.
fn check_followers(
    rpc: &str,
    leader: &Result<Value, Refusal>,
    [follower, stateless]: &[Result<Value, Refusal>; 2],
) -> Result<(), String> {
    let is_read = rpc.starts_with("Get") || rpc.starts_with("List");
    let code = |answer: &Result<Value, Refusal>| answer.as_ref().err().map(Refusal::code);
    let is_refused = |answer| match code(answer) {
        Some(Code::Unavailable) => true,
        None | Some(Code::NotFound) => false,
        other => other == code(leader),
    };
    let is_same = code(follower) == code(leader) && follower.as_ref().ok() == leader.as_ref().ok();
    let is_right = if is_read {
        is_same
    } else {
        is_refused(follower)
    };
    if is_right && is_refused(stateless) {
        return Ok(());
    }
    Err(format!(
        "a follower answers {follower:?}, and {stateless:?} without a state"
    ))
}
