//! Checks that nodes with equal clocks have equal sets.

use std::collections::{BTreeMap, BTreeSet};

use concord_base::map::from_insertions;

use super::history::{History, Line};
use super::{Finding, Rule};
use crate::replay::Element;
use crate::replay::interpreter::call::Call;
use crate::replay::interpreter::json;
use crate::replay::interpreter::node::{Core, Nodes};

/// The maximum number of elements that a finding lists per node.
const SHOWN: usize = 3;

/// Checks that two nodes have equal OR-sets at each vector clock that both reach. O(size of the sets) per clock.
pub(super) fn compare(one: &History, other: &History) -> Result<(), Finding> {
    // Sets start empty whatever the clock is, so only equal starts are comparable.
    let [start, other_start] = [one, other].map(|log| &log.words.clocks[log.node.index()]);
    if start != other_start || one.is_provisional || other.is_provisional {
        return Ok(());
    }
    let reached = other
        .clocks
        .iter()
        .map(|(line, clock)| (clock.entries(), *line));
    let reached: BTreeMap<_, _> = from_insertions(reached);
    let [mut first, mut second] = [one, other].map(Rerun::new);
    // Clocks only grow, so both logs have the common ones in the same order.
    for (line, clock) in &one.clocks {
        let Some(&other_line) = reached.get(clock.entries()) else {
            continue;
        };
        let (ours, theirs) = (first.up_to(*line), second.up_to(other_line));
        if have_same_messages(ours, theirs) && !ours.has_sets_of(theirs) {
            let places = [
                one.place(*line, surplus(ours, theirs)),
                other.place(other_line, surplus(theirs, ours)),
            ];
            return Err(Finding {
                clock: Some(json::clock(&one.words.group, clock)),
                ..Finding::new(Rule::EqualSets, places)
            });
        }
    }
    Ok(())
}

/// Returns whether two nodes with equal clocks must have delivered the same messages.
fn have_same_messages(one: Core<'_>, other: Core<'_>) -> bool {
    match (one, other) {
        (Core::State(_), Core::State(_)) => true,
        (Core::Replica(one), Core::Replica(other)) => one.store().heads() == other.store().heads(),
        (Core::Replica(replica), _) | (_, Core::Replica(replica)) => replica.store().is_linear(),
    }
}

/// A second replay of a log, which reconstructs the node's state at given lines.
struct Rerun<'a> {
    log: &'a History,
    nodes: Nodes,
    left: &'a [(Line, Call)],
}

impl<'a> Rerun<'a> {
    fn new(log: &'a History) -> Self {
        Self {
            log,
            nodes: Nodes::new(&log.words),
            left: &log.calls,
        }
    }

    fn up_to(&mut self, last: Line) -> Core<'_> {
        while let [(line, call), left @ ..] = self.left
            && *line <= last
        {
            self.nodes.call(self.log.node, call.clone());
            self.left = left;
        }
        let state = self.nodes.core(self.log.node);
        state.expect("a node has a state where it has a clock")
    }
}

/// Describes the elements that `ours` has and `theirs` lacks.
fn surplus(ours: Core<'_>, theirs: Core<'_>) -> String {
    let [ours, theirs]: [BTreeSet<(String, _)>; 2] = [ours, theirs].map(|state| {
        let elements = state.elements().into_iter();
        from_insertions(elements.map(|element| (text(&element), element.contents)))
    });
    let common: Vec<_> = theirs.iter().map(|(text, _)| text).collect();
    let mut only = ours.difference(&theirs).map(|(text, _)| {
        if common.binary_search(&text).is_ok() {
            format!("its contents of {text}")
        } else {
            text.clone()
        }
    });
    let shown = only.by_ref().take(SHOWN).collect::<Vec<_>>().join(", ");
    match only.count() {
        0 if shown.is_empty() => "holds nothing that the other lacks".to_owned(),
        0 => format!("alone holds {shown}"),
        more => format!("alone holds {shown} and {more} more"),
    }
}

fn text(element: &Element) -> String {
    let Element {
        user,
        mailbox,
        value,
        tag,
        node,
        seq,
        ..
    } = element;
    let within = mailbox.as_ref().map(|mailbox| format!(" in {mailbox:?}"));
    let within = within.unwrap_or_default();
    format!("{value:?}{within} (user {user:?}, tag {tag:?}, message {seq} of {node})")
}
