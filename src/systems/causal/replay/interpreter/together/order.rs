//! Checks that happened-before is acyclic, so that some interleaving of the logs has every cause before its effect.

use super::history::{Effect, History, Line};
use super::{Finding, Rule};

/// A happened-before edge from line `cause` of one log to line `line` of another.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge<'a> {
    /// The index of the log that contains the cause.
    pub(super) origin: usize,
    pub(super) cause: Line,
    pub(super) line: Line,
    pub(super) effect: &'a Effect,
}

/// Checks that the logs can be interleaved with every cause before its effect, by greedily advancing any log that is
/// not blocked. No step disables another, so there is no backtracking.
pub(super) fn interleave(logs: &[History], edges: &[Vec<Edge<'_>>]) -> Result<(), Finding> {
    let mut left: Vec<&[Edge<'_>]> = edges.iter().map(Vec::as_slice).collect();
    while let Some(log) = left.iter().position(|edges| can_go_on(edges, &left)) {
        left[log] = &left[log][1..];
    }
    match left.iter().position(|edges| !edges.is_empty()) {
        None => Ok(()),
        Some(blocked) => Err(cycle(logs, &left, blocked)),
    }
}

fn can_go_on(edges: &[Edge<'_>], left: &[&[Edge<'_>]]) -> bool {
    edges.first().is_some_and(|edge| {
        let waiting = left[edge.origin].first();
        waiting.is_none_or(|waiting| edge.cause < waiting.line)
    })
}

/// Returns a causal cycle. Each blocked log waits for another blocked log, so following the waits finds one.
fn cycle(logs: &[History], left: &[&[Edge<'_>]], mut blocked: usize) -> Finding {
    let mut path = Vec::new();
    while !path.contains(&blocked) {
        path.push(blocked);
        blocked = left[blocked][0].origin;
    }
    let cycle: Vec<usize> = path.into_iter().skip_while(|log| *log != blocked).collect();
    let places = cycle.into_iter().rev().flat_map(|at| {
        let edge = left[at][0];
        let (origin, log) = (&logs[edge.origin], &logs[at]);
        [
            origin.place(edge.cause, edge.effect.cause_text(origin)),
            log.place(edge.line, edge.effect.text(log)),
        ]
    });
    Finding::new(Rule::Acyclic, places)
}
