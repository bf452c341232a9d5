//! A node's reaction to damage: it stops at a damaged read, and ends a repair once it has caught up (CTR-31).

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use concord_counter::transfer::KeyRange;

use super::{Event, EventHandler, Shared, SharedCounter};
use crate::error::Error;
use crate::integrity::{self, OnDamage};

impl SharedCounter {
    /// Continues the repair that a starting node's store records, or ends it if there is nothing to wait for.
    pub(super) fn begin_repair(
        &self,
        mut lost: Vec<KeyRange>,
        on_damage: OnDamage,
        tell: &EventHandler,
    ) -> Result<(), Error> {
        if on_damage == OnDamage::AcceptLoss {
            lost.clear();
        }
        let mut engine = self.locked();
        if engine.begin_repair(lost)? {
            tell(Event::Store(integrity::Event::Repaired));
        } else {
            self.signals.is_repairing.store(true, Relaxed);
        }
        Ok(())
    }

    /// Makes the first damaged read stop the counter, even if the reader ignores its error.
    pub(super) fn stop_on_damage(&self, tell: Arc<EventHandler>) {
        let alerts = Arc::clone(&self.staging.alerts);
        self.locked()
            .storage
            .store
            .disk
            .monitor()
            .on_damage(move |damage| {
                // The event comes first, so that it precedes every refusal.
                tell(Event::Store(integrity::Event::Stopped(damage)));
                alerts.stop();
            });
    }
}

impl Shared {
    /// Ends a repair if the core allows it. Call it whenever the node may have become complete.
    pub(super) fn end_repair(&self) {
        let signals = &self.counter.signals;
        if !signals.is_repairing.load(Relaxed) {
            return;
        }
        let mut engine = self.counter.locked();
        let has_ended = engine.end_repair();
        signals
            .is_repairing
            .store(engine.replica.is_repairing(), Relaxed);
        match has_ended {
            Ok(true) => (self.tell)(Event::Store(integrity::Event::Repaired)),
            Ok(false) => {}
            Err(error) => self.report(&error.into()),
        }
    }
}
