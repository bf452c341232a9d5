//! A simulated node in a replay: its components, and their names in the trace.

use std::collections::BTreeMap;

use concord_trace::{Answer, Args, Flaw};
use smol_str::SmolStr;

use super::Settings;
use super::code;
use super::names::NodeNames;
use super::serve::Handlers;
use crate::exchange::Exchange;
use crate::puller::Puller;
use crate::server::Server;
use crate::space::{Address, Batches, Chunk, Real};
use crate::store::{Disk, Mode, Storage};
use crate::strategy::Strategies;

/// The strategies that replay uses as the reference.
pub(super) const HOW: &Strategies = &Strategies::CORRECT;

/// A node as separate components, which trace operations call directly.
#[derive(Debug)]
pub(super) struct Replica {
    pub(super) overlay: Address,
    pub(super) batches: Batches,
    pub(super) max_page: usize,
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
        } = settings;
        Self {
            overlay,
            batches,
            max_page,
            disk: Disk::of(overlay),
            copies: BTreeMap::new(),
            server: Server::with_limits(max_page, pending_cancels),
            puller: Puller::with_bins(bins),
            handlers: Handlers::default(),
            sessions: BTreeMap::new(),
        }
    }

    /// Stores an exchange's accepted chunks in one put (spec 7).
    pub(super) fn keep(&mut self, kept: &[Chunk<Real>]) -> Result<(), Flaw> {
        if !kept.is_empty() {
            self.disk.put(Mode::Sync, kept).map_err(code::store)?;
        }
        Ok(())
    }
}
