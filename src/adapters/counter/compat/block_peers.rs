//! Replication with peers that speak only the block protocol, and pruning of the block log once they are gone
//! (CTR-26).

use std::convert::Infallible;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use concord_systems::broadcast::TOPIC;
use concord_systems::counter::transfer::Retention;
use concord_systems::merkle::Input;

use super::blocks::{Fetcher, announced, announcement};
use crate::counter::failure::CallError;
use crate::counter::network::{Address, Ids};
use crate::counter::node::{Session, Shared};
use crate::net::tls::ConnectionError;
use crate::peers::{Attempt, Link};
use crate::threads::locked;

impl Shared {
    /// Listens to a peer's announcements until the connection ends.
    pub(crate) fn hear_blocks(
        &self,
        peer: &str,
        attempt: &mut Attempt<'_>,
    ) -> Result<Infallible, ConnectionError> {
        let (mut link, _permit) = attempt.listen(TOPIC)?;
        let _heard = attempt.succeeded();
        let noted = self.counter.locked().set_block_peer(peer, true);
        noted.map_err(|error| self.fail(&error.into()))?;
        let session = Session::open(self, peer);
        self.has_met_block_peer.store(true, Relaxed);
        let (mut dropped, mut greeted_at) = (self.announcer.traffic.dropped(), Instant::now());
        self.merge_greeting(&mut link, peer)?;
        loop {
            session.set_depth(locked(&self.late).is_empty().then_some(u8::MAX));
            self.postpone_pruning();
            if let Some(message) = link.read()? {
                self.inbox.receive(message);
            }
            // The inbox may have dropped this peer's latest heads. A new connection begins with all of them.
            if self.announcer.traffic.dropped() != dropped
                && greeted_at.elapsed() >= self.limits.connections.heartbeat
            {
                (dropped, greeted_at) = (self.announcer.traffic.dropped(), Instant::now());
                let (mut link, _permit) = attempt.listen(TOPIC)?;
                self.merge_greeting(&mut link, peer)?;
            }
        }
    }

    /// Reads the first frame of a peer's connection, and merges the heads that it announces. A peer without heads sends
    /// a heartbeat instead.
    fn merge_greeting(&self, link: &mut Link, peer: &str) -> Result<(), ConnectionError> {
        let greeting = link.read()?;
        let Some((_, heads)) = greeting.as_deref().and_then(announced) else {
            return Ok(());
        };
        self.exchange(Input::Announced(heads), peer)
            .map_err(|error| self.fail(&error))
    }

    /// Turns the block log on for a peer that begins to listen, and returns the announcement of its heads.
    pub(crate) fn greet_block_peer(&self) -> Option<Vec<u8>> {
        self.has_met_block_peer.store(true, Relaxed);
        self.postpone_pruning();
        let mut engine = self.counter.locked();
        engine.replica.block_peer_connected();
        let kept = engine.keep_blocks(Retention::ForPeers);
        let heads = engine.heads();
        drop(engine);
        kept.map_err(|error| self.fail(&error.into())).ok()?;
        (!heads.is_empty()).then(|| announcement("", &heads))
    }

    /// Handles a peer's request for a block that is not stored, by exporting all entries as blocks at most once per
    /// connection (CTR-27).
    pub(super) fn note_unknown_block(&self) {
        let mut engine = self.counter.locked();
        let exported = if engine.replica.exports_for_unknown_block() {
            engine.export()
        } else {
            Ok(())
        };
        drop(engine);
        if let Err(error) = exported {
            self.fail(&error.into());
        }
    }

    /// Processes the queued announcements, until the node stops.
    pub(crate) fn merge_announcements(&self) -> Result<(), CallError> {
        let traffic = &self.announcer.traffic;
        while let Ok(taken) = self.inbox.blocking_next(None) {
            let waiting = self.inbox.inspect(|channel| channel.pending().len());
            traffic.queued.store(waiting as u64, Relaxed);
            traffic.heard.fetch_add(1, Relaxed);
            traffic.dropped.fetch_add(taken.missed, Relaxed);
            if let Some((sender, blocks)) = taken.message.as_deref().and_then(announced) {
                self.exchange(Input::Announced(blocks), sender)?;
            }
        }
        Ok(())
    }

    /// Prunes, repairs and re-announces periodically, until the node stops.
    pub(crate) fn run_timers(&self) -> Result<(), CallError> {
        let mut last_announcement = Instant::now();
        let period = self.limits.repair.min(self.limits.reannounce);
        // By this age, every running peer has been dialed again.
        let max_age = (2 * self.limits.connections.longest_pause)
            .div_duration_f64(period)
            .ceil() as u32;
        while self.stop.pause(period) {
            self.counter.locked().ensure_running()?;
            self.counter.locked().replica.elapse(period);
            // A sender notices a break late, and only then begins to wait for the next connection.
            self.reassembly
                .expire(2 * self.limits.connections.timeouts.idle);
            if self.announcer.peers.has_listeners(TOPIC) {
                self.postpone_pruning();
            }
            self.prune_if(|| Instant::now() >= *locked(&self.prune_at))?;
            if self.counter.needs_repair() {
                let inputs = self.counter.locked().replica.repair_inputs();
                for input in inputs {
                    self.exchange(input, "")?;
                }
            }
            self.end_repair();
            // Each late block stays listed while it is fetched, so the node does not appear complete meanwhile.
            let late = locked(&self.late).clone();
            for (sender, blocks) in late {
                self.exchange(Input::Announced(blocks), &sender)?;
            }
            if let Ok(_exchange) = self.counter.exchange.try_lock()
                && self.inbox.inspect(|channel| channel.pending().len() == 0)
            {
                self.counter.locked().age_withheld(max_age)?;
            }
            if last_announcement.elapsed() >= self.limits.reannounce {
                last_announcement = Instant::now();
                let heads = self.counter.locked().announcements();
                if !heads.is_empty() {
                    self.announcer.send(&heads);
                }
            }
        }
        Ok(())
    }

    /// Delays pruning of the block log by the re-announcement interval or three heartbeats, whichever is longer. A
    /// connected peer sends at least every heartbeat, but a restart may take longer.
    fn postpone_pruning(&self) {
        let period = self
            .limits
            .reannounce
            .max(3 * self.limits.connections.heartbeat);
        *locked(&self.prune_at) = Instant::now() + period;
    }

    /// Prunes the block log if the core allows it and `is_due` returns true.
    pub(crate) fn prune_if(&self, is_due: impl FnOnce() -> bool) -> Result<(), CallError> {
        let Ok(_exchange) = self.counter.exchange.try_lock() else {
            return Ok(());
        };
        let mut engine = self.counter.locked();
        if engine.replica.may_prune() && is_due() {
            engine.prune()?;
            locked(&self.late).clear();
            self.announcer.traffic.reset_lag();
        }
        Ok(())
    }

    /// Processes an announcement of `sender`, or a repair if `sender` is empty.
    fn exchange(&self, input: Input<Ids>, sender: &str) -> Result<(), CallError> {
        let mut fetcher = Fetcher::new(&self.announcer.peers, sender);
        let announced = match &input {
            Input::Announced(blocks) => blocks.clone(),
            _ => Vec::new(),
        };
        let trace = self.trace.as_deref();
        let exchanged = self
            .counter
            .exchange(input, &mut fetcher, Retention::ForPeers, trace)?;
        self.announcer.traffic.note(sender, &exchanged);
        if sender.is_empty() {
            return Ok(());
        }
        let is_missing = |block: &Address| exchanged.missing.binary_search(block).is_ok();
        let (missing, found): (Vec<_>, Vec<_>) = announced.into_iter().partition(is_missing);
        // A repair finds missing ancestors of merged blocks, but not a missing announced block (CTR-18), so remember
        // it.
        let mut late = locked(&self.late);
        if !missing.is_empty() {
            late.insert(sender.to_owned(), missing);
        } else if let Some(blocks) = late.get_mut(sender) {
            blocks.retain(|block| !found.contains(block));
        }
        late.retain(|_, blocks| !blocks.is_empty());
        drop(late);
        // Relay the blocks, since this node's listeners may not listen to the sender.
        if !exchanged.merged.is_empty() && !found.is_empty() {
            self.announcer.send(&found);
        }
        Ok(())
    }
}
