//! A node's reaction to damage: it stops at a damaged read, and ends a repair once it has caught up (CTR-31).

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use concord_systems::counter::transfer::KeyRange;

use super::{Event, EventHandler, NodeCounter, Shared};
use crate::counter::failure::{Applied, CallError};
use crate::counter::repair;
use crate::error::Error;
use crate::integrity::{self, OnDamage};

impl NodeCounter {
    /// Continues the repair that a starting node's store records, or ends it if there is nothing to wait for.
    pub(super) fn begin_repair(
        &self,
        lost: Vec<KeyRange>,
        on_damage: OnDamage,
        tell: &EventHandler,
    ) -> Result<(), Error> {
        let mut engine = self.locked();
        if lost.is_empty() || on_damage == OnDamage::AcceptLoss {
            repair::end(&mut engine.storage.disk)?;
            tell(Event::Store(integrity::Event::Repaired));
        } else {
            engine.replica.begin_repair(lost);
            self.signals.is_repairing.store(true, Relaxed);
        }
        Ok(())
    }

    /// Makes the first damaged read stop the counter, even if the reader ignores its error.
    pub(super) fn stop_on_damage(&self, tell: Arc<EventHandler>) {
        let signals = Arc::clone(&self.signals);
        self.locked()
            .storage
            .disk
            .monitor()
            .on_damage(move |damage| {
                // The event comes first, so that it precedes every refusal.
                tell(Event::Store(integrity::Event::Stopped(damage)));
                signals.stop();
            });
    }

    /// Returns whether the counter was stopped by damage.
    pub(super) fn has_found_damage(&self) -> bool {
        self.locked().storage.disk.monitor().damage().is_some()
    }
}

impl Shared {
    /// Ends a repair if the core allows it. Call it whenever the node may have become complete.
    pub(in crate::counter) fn end_repair(&self) {
        let signals = &self.counter.signals;
        if !signals.is_repairing.load(Relaxed) {
            return;
        }
        let mut engine = self.counter.locked();
        if signals.is_stopped() || !engine.replica.end_repair() {
            return;
        }
        signals.is_repairing.store(false, Relaxed);
        match repair::end(&mut engine.storage.disk) {
            Ok(()) => (self.tell)(Event::Store(integrity::Event::Repaired)),
            Err(source) => {
                signals.stop();
                let applied = Applied::Unknown;
                self.report(&CallError::Database { applied, source });
            }
        }
    }
}
