//! Checks the logs of several nodes of one group against each other (spec 11.5).
//!
//! Each log is first replayed alone, which yields its [`History`]. The logs share no clock: only messages and their
//! confirmations order the steps of different nodes.

mod finding;
mod history;
mod messages;
mod order;
mod recording;
mod sets;

pub use finding::{Finding, Place, Rule};
pub use history::History;
pub use recording::replay;

/// Checks the logs of a group's nodes against each other. Each log must already conform on its own. The logs of some
/// members may be missing.
///
/// # Errors
/// The first violated rule, in the order of [`Rule`].
pub fn judge(logs: &[History]) -> Result<(), Finding> {
    logs.iter().try_for_each(of_one_node)?;
    pairs(logs).try_for_each(|(one, other)| of_one_group(one, other))?;
    pairs(logs).try_for_each(|(one, other)| sets::compare(one, other))?;
    let matched = messages::matched(logs)?;
    order::interleave(logs, &matched.edges)?;
    matched.beyond_end.map_or(Ok(()), Err)
}

fn pairs(logs: &[History]) -> impl Iterator<Item = (&History, &History)> {
    let firsts = logs.iter().enumerate();
    firsts.flat_map(|(at, one)| logs[at + 1..].iter().map(move |other| (one, other)))
}

fn of_one_node(log: &History) -> Result<(), Finding> {
    let Some((line, other)) = log.other_node else {
        return Ok(());
    };
    let text = format!("shares its log with {}", log.name(other));
    Err(Finding::new(Rule::OneLogEach, [log.place(line, text)]))
}

fn of_one_group(one: &History, other: &History) -> Result<(), Finding> {
    let (ours, theirs) = (&one.words, &other.words);
    if (ours.profile, &ours.group) != (theirs.profile, &theirs.group) {
        let places = [one, other].map(|log| {
            let members = log.words.group.names().join(", ");
            let profile = serde_json::json!(log.words.profile);
            log.place(
                1,
                format!("is one of {members}, with the profile {profile}"),
            )
        });
        return Err(Finding::new(Rule::OneGroup, places));
    }
    if one.node == other.node {
        let places = [
            one.place(1, "wrote this log"),
            other.place(1, "wrote this log, too"),
        ];
        return Err(Finding::new(Rule::OneLogEach, places));
    }
    Ok(())
}
