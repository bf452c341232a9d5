//! A simulated node in a replay: its components, and their names in the trace.

use std::collections::BTreeMap;

use concord_trace::{Answer, Args, Flaw};
use smol_str::SmolStr;

use super::names::NodeNames;
use super::serve::Handlers;
use super::{Settings, code, unversioned};
use crate::error::{ExchangeError, StoreError};
use crate::exchange::{Delivered, Exchange, Offered};
use crate::puller::Puller;
use crate::server::Server;
use crate::space::{Address, Batches, Chunk, Delivery, Real};
use crate::store::{Disk, Mode, Placed, Storage};
use crate::version::{has_offered, refuse_superseded};

/// A node as separate components, which trace operations call directly.
#[derive(Debug)]
pub(super) struct Replica {
    pub(super) overlay: Address,
    pub(super) batches: Batches,
    pub(super) max_page: usize,
    pub(super) has_versions: bool,
    pub(super) pulls_bin_zero: bool,
    pub(super) disk: Disk<Real>,
    /// Copies of the disk, by their names in the trace.
    pub(super) copies: BTreeMap<SmolStr, Disk<Real>>,
    pub(super) server: Server<Real>,
    pub(super) puller: Puller<Real>,
    pub(super) handlers: Handlers,
    /// The puller-side exchanges by name. An ended one is `None`.
    pub(super) sessions: BTreeMap<SmolStr, Option<Exchange<Real>>>,
}

/// A trace operation on one node, which has captured its parsed arguments.
pub(super) type Call = Box<dyn FnOnce(&mut Replica) -> Result<Answer, Flaw>>;

/// A parser for an operation's arguments, except `node`.
pub(super) type Read = fn(&Args<'_>, &mut NodeNames) -> Result<Call, Flaw>;

/// Defers an operation until its step is replayed.
pub(super) fn call(
    operation: impl FnOnce(&mut Replica) -> Result<Answer, Flaw> + 'static,
) -> Result<Call, Flaw> {
    Ok(Box::new(operation))
}

impl Replica {
    /// Creates a node with an empty store.
    pub(super) fn new(overlay: Address, batches: Batches, settings: Settings) -> Self {
        let Settings {
            max_page,
            bins,
            pending_cancels,
            has_versions,
            pulls_bin_zero,
        } = settings;
        Self {
            overlay,
            batches,
            max_page,
            has_versions,
            pulls_bin_zero,
            disk: Disk::of(overlay),
            copies: BTreeMap::new(),
            server: Server::new(max_page, pending_cancels),
            puller: Puller::new(bins),
            handlers: Handlers::default(),
            sessions: BTreeMap::new(),
        }
    }

    pub(super) fn put(
        &mut self,
        mode: Mode,
        chunks: &[Chunk<Real>],
    ) -> Result<Vec<Placed>, StoreError> {
        if !self.has_versions {
            return Ok(unversioned::put(&mut self.disk, mode, chunks));
        }
        refuse_superseded(&self.disk, mode, chunks)?;
        self.disk.put(mode, chunks)
    }

    /// Passes an offer to one of this node's exchanges.
    pub(super) fn take_offer(
        &self,
        exchange: &mut Exchange<Real>,
        topmost: u64,
        hashes: &[Address],
        fingerprints: &[u64],
    ) -> Result<Offered, ExchangeError> {
        let fingerprints = if self.has_versions { fingerprints } else { &[] };
        let has = has_offered(&self.disk, hashes, fingerprints);
        exchange.offer(topmost, hashes, has)
    }

    /// Passes a delivery to one of this node's exchanges.
    pub(super) fn deliver(
        &self,
        exchange: &mut Exchange<Real>,
        mut delivery: Delivery<Real>,
    ) -> Result<Delivered<Real>, ExchangeError> {
        if !self.has_versions {
            delivery.stamps.clear();
        }
        let has = |address: &Address| Ok(self.has_versions && self.disk.has(address)?);
        exchange.delivery(delivery, has, &self.batches)
    }

    /// Returns the addresses of an exchange's accepted chunks, which are kept once for each stamp.
    pub(super) fn stored(kept: &[Chunk<Real>]) -> Vec<Address> {
        let mut addresses = Vec::from_iter(kept.iter().map(|chunk| chunk.address));
        addresses.dedup();
        addresses
    }

    /// Stores an exchange's accepted chunks in one put (spec 7).
    pub(super) fn keep(&mut self, kept: &[Chunk<Real>]) -> Result<(), Flaw> {
        if !kept.is_empty() {
            self.put(Mode::Sync, kept).map_err(code::store)?;
        }
        Ok(())
    }
}
