//! Reports the events of the counter's world to the [`story`].
//!
//! The oracles try many calls on copies of a node. Events are therefore reported by the cluster, which is never copied
//! within a step, and not by its stores.

use std::fmt::Display;

use concord_model_harness::story;
use concord_search::model::MarkKind;

use super::action::Action;
use super::deployment::NAMES;
use super::node::Node;
use super::properties::Outcome;
use super::{Cluster, view};

/// The record of the step that is being reported. Each set has a bit for each node or lane.
#[derive(Clone, Default)]
pub(super) struct Told {
    /// Whether the step runs a whole exchange. Of the messages within it, only those with entries are drawn.
    pub(super) is_exchange: bool,
    /// The lanes whose message was sent during this exchange.
    withheld: u64,
    /// The nodes that have done some work, and those that have an event to show for it.
    busy: u8,
    drawn: u8,
}

/// A message or a reply that has not yet arrived.
pub(super) struct Flight {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) label: String,
    pub(super) has_entries: bool,
}

impl Cluster {
    pub(super) fn tell(&mut self, kind: MarkKind, node: usize) {
        self.told.drawn |= 1 << node;
        story::event(kind, &NAMES[node]);
    }

    /// Adds a clause to the text of the step, unless that is a whole exchange.
    pub(super) fn tell_outcome(&self, clause: &dyn Display) {
        if !self.told.is_exchange {
            story::outcome(clause);
        }
    }

    /// Reports the next step within an exchange.
    pub(super) fn tell_inner(&self, action: Action) {
        story::inner(|| view::describe(self, action).unwrap_or_else(|| action.to_string()));
    }

    /// Makes sure that the step has an event at this node, if it runs.
    pub(super) fn note_work(&mut self, node: usize) {
        self.told.busy |= 1 << node;
    }

    /// Runs some work of `node`, and reports each durable write in it.
    pub(super) fn working(
        &mut self,
        node: usize,
        work: impl FnOnce(&mut Self) -> Outcome,
    ) -> Outcome {
        let stored = |node: &Node| {
            let store = &node.storage.store;
            (store.file.disk.durable().to_vec(), store.database.clone())
        };
        let before =
            story::is_told().then(|| Vec::from_iter(self.nodes.iter().map(|node| stored(node))));
        let outcome = work(self);
        self.note_work(node);
        for (index, before) in before.into_iter().flatten().enumerate() {
            // Only a fault changes the store of a node that is down.
            if self.nodes[index].is_running && stored(&self.nodes[index]) != before {
                self.tell(MarkKind::Write, index);
            }
        }
        outcome
    }

    /// Returns the traffic of a lane that is still on its way, if a step is being reported.
    pub(super) fn flight(&self, lane: usize) -> Option<Flight> {
        story::is_told().then(|| self.lanes[lane].flight(self.deployment))?
    }

    /// Reports the traffic that a lane has just got.
    pub(super) fn tell_sent(&mut self, lane: usize) {
        if self.told.is_exchange {
            self.told.withheld |= 1 << lane;
        } else if let Some(Flight {
            from, to, label, ..
        }) = self.flight(lane)
        {
            story::sent(&NAMES[from], &NAMES[to], &label);
        }
    }

    /// Reports that the traffic of a lane arrives or is lost.
    pub(super) fn tell_end(&mut self, kind: MarkKind, lane: usize) {
        let is_withheld = self.told.withheld >> lane & 1 == 1;
        self.told.withheld &= !(1 << lane);
        let flight = self.flight(lane);
        if let Some(flight) = flight.filter(|flight| flight.has_entries || !is_withheld) {
            let report = if is_withheld {
                story::at_once
            } else {
                story::arrow
            };
            report(kind, &NAMES[flight.from], &NAMES[flight.to], &flight.label);
            if kind == MarkKind::Message {
                self.told.drawn |= 1 << flight.to | u8::from(is_withheld) << flight.from;
            }
        }
    }

    /// Reports the messages that outlast an exchange, and the work that has had no other event.
    pub(super) fn tell_rest(&mut self) {
        let told = std::mem::take(&mut self.told);
        if !story::is_told() {
            return;
        }
        for lane in (0..self.lanes.len()).filter(|lane| told.withheld >> lane & 1 == 1) {
            self.tell_sent(lane);
        }
        for node in self.nodes.iter().filter(|node| node.is_running) {
            if (told.busy & !told.drawn) >> node.index & 1 == 1 {
                story::event(MarkKind::Local, &node.name());
            }
        }
    }
}
