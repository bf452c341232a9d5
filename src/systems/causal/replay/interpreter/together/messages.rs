//! Checks that every receipt and ack has a cause in the other node's log.

use super::history::{Effect, History, Line, Submission};
use super::order::Edge;
use super::{Finding, Place, Rule};

/// The receipts and acknowledgements of all logs, matched with the steps that caused them.
pub(super) struct Matched<'a> {
    /// The cause-effect edges of each log, in line order.
    pub(super) edges: Vec<Vec<Edge<'a>>>,
    /// The finding for the first event whose cause may lie beyond the end of another node's log.
    pub(super) beyond_end: Option<Finding>,
}

/// Matches each receipt and acknowledgement with the step that caused it. Skips those whose cause would be in a log
/// that is not given.
pub(super) fn matched(logs: &[History]) -> Result<Matched<'_>, Finding> {
    let mut edges = vec![Vec::new(); logs.len()];
    let mut beyond_end = None;
    for (log, edges) in logs.iter().zip(&mut edges) {
        for &(line, ref effect) in &log.effects {
            let dot = effect.dot();
            let origin = logs.iter().position(|log| log.node == effect.origin());
            let Some(origin) = origin.filter(|at| dot.seq > logs[*at].before.get(dot.node)) else {
                continue;
            };
            if let Some(cause) = cause(effect, &logs[origin]) {
                edges.push(Edge {
                    origin,
                    cause,
                    line,
                    effect,
                });
                continue;
            }
            let (rule, instead) = absence(effect, &logs[origin]);
            let finding = Finding::new(rule, [log.place(line, effect.text(log)), instead]);
            if rule != Rule::Complete {
                return Err(finding);
            }
            beyond_end.get_or_insert(finding);
        }
    }
    Ok(Matched { edges, beyond_end })
}

/// Returns the earliest line in the log `origin` that can have caused `effect`. If any cause allows a valid
/// interleaving, the earliest does.
fn cause(effect: &Effect, origin: &History) -> Option<Line> {
    let Effect::Receipt(message) = effect else {
        return origin.first_had(effect.dot());
    };
    let mut submissions = origin.submissions.get(&message.seq())?.iter();
    let first = submissions.find(|submission| *submission.message == *message)?;
    Some(first.flushed.unwrap_or(first.line))
}

/// Returns the rule that is violated if `effect` has no cause in the log `origin`, and the line of that log to cite.
fn absence(effect: &Effect, origin: &History) -> (Rule, Place) {
    let message = origin.label(effect.dot());
    if let Some(other) = rival(effect, origin) {
        let text = format!("submits {message} with another stamp or operation");
        return (Rule::Submitted, origin.place(other.line, text));
    }
    let (rule, ends) = match effect {
        _ if !origin.is_closed => (Rule::Complete, "ends its log"),
        Effect::Ack { .. } => (Rule::Received, "shuts down"),
        Effect::Receipt(_) | Effect::Mention(_) => (Rule::Submitted, "shuts down"),
    };
    (
        rule,
        origin.place(origin.last_line, format!("{ends} without {message}")),
    )
}

/// Returns the message that `origin` submitted under a received message's sequence number, if that assignment is final:
/// the message was not lost and will not be renumbered.
fn rival<'a>(effect: &Effect, origin: &'a History) -> Option<&'a Submission> {
    let Effect::Receipt(message) = effect else {
        return None;
    };
    let (_, clock) = origin.clocks.last()?;
    let is_final = !origin.is_provisional && message.seq() <= clock.get(origin.node);
    origin
        .submissions
        .get(&message.seq())?
        .last()
        .filter(|_| is_final)
}
