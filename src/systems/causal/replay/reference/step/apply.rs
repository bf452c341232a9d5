//! Delivery of messages from the receive log (spec 6.4).

use std::num::NonZeroU64;
use std::sync::Arc;

use super::faulty;
use crate::replay::reference::delivery::Found;
use crate::replay::reference::state::State;
use crate::replay::strategy::{DeliveredEntries, DeliveryOrder, Removal};
use crate::replay::{Applied, Change, Entry, Output, Refusal, Write};
use crate::replica::Delivery;

/// The results so far of one delivery run over the receive log.
#[derive(Default)]
struct Run {
    applied: Vec<Delivery>,
    purged: usize,
    /// The record numbers of processed entries that stay in the log (seeded bug D17).
    kept: Vec<u64>,
}

impl State {
    /// Delivers or purges entries of the receive log in scan order, until all remaining ones wait or `limit` messages
    /// are delivered.
    pub(super) fn apply(&mut self, limit: Option<NonZeroU64>, outputs: &mut Vec<Output>) {
        let before = outputs.len();
        let mut run = Run::default();
        self.rewind();
        while limit.is_none_or(|limit| (run.applied.len() as u64) < limit.get())
            && let Some(found) = self.found()
        {
            match found {
                Found::Duplicate { id } => {
                    run.purged += 1;
                    self.remove_received(id, &mut run, outputs);
                }
                Found::Apply { id, entry } => self.deliver(id, &entry, &mut run, outputs),
            }
            if self.halt.is_some() {
                break;
            }
        }
        faulty::note_kept(self, &mut run.kept, outputs);
        if outputs.len() > before {
            outputs.push(Output::Sync);
        }
        outputs.push(Output::Applied(match self.halt {
            Some(_) => Err(Refusal),
            None => Ok(Applied {
                applied: run.applied,
                purged: run.purged,
                log: self.disk.receive_log.len(),
                clock: self.disk.record.clock.clone(),
            }),
        }));
    }

    pub(super) fn rewind(&mut self) {
        self.pending.rewind();
        self.obstacles.rewind();
    }

    /// Returns the next entry to deliver or purge, or `None` if all wait or the node halts.
    pub(super) fn found(&mut self) -> Option<Found> {
        // If a seeded bug can affect the scan, the faulty scan takes the place of the correct one.
        if faulty::may_stray(self) {
            return faulty::found(self);
        }
        self.pending.next(&self.disk.record.clock)
    }

    /// Delivers a message: updates the OR-sets and the clock atomically, then removes its entry from the receive log.
    fn deliver(&mut self, id: u64, entry: &Entry, run: &mut Run, outputs: &mut Vec<Output>) {
        let message = &entry.message;
        let opaque = message.operation.is_none();
        if opaque && faulty::dies_of_opaque(self) {
            return;
        }
        let survives = match self.settings.strategies.delivery_order {
            DeliveryOrder::Together => self.change(Change::Delivered(Arc::clone(message)), outputs),
            DeliveryOrder::EffectFirst => faulty::deliver_effect_first(self, message, outputs),
        };
        if !survives {
            return;
        }
        let (sender, seq) = (message.sender, message.seq());
        self.pending.delivered(sender, seq);
        run.applied.push(Delivery {
            sender,
            seq,
            opaque,
        });
        self.remove_received(id, run, outputs);
    }

    /// Removes the entry of a delivered or duplicate message from the receive log.
    fn remove_received(&mut self, id: u64, run: &mut Run, outputs: &mut Vec<Output>) {
        let strategies = &self.settings.strategies;
        match (strategies.delivered_entries, strategies.removal) {
            (DeliveredEntries::Kept, _) => run.kept.push(id),
            (DeliveredEntries::Removed, Removal::Atomic) => {
                self.write(Write::Purge { id }, outputs);
            }
            (DeliveredEntries::Removed, Removal::InPlace) => {
                faulty::purge_in_place(self, id, outputs);
            }
        }
    }
}
