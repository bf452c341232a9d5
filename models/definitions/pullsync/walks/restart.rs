//! The end of a node's process, the fate of its store, and the start of the next process.

use concord_systems::pullsync::Epoch;
use concord_systems::pullsync::limits::EPOCHS;
use concord_systems::pullsync::process::repair::{self, Unsearched};
use concord_systems::pullsync::process::topology::Topology;
use concord_systems::pullsync::process::{rebuild, store};

use super::Cluster;
use super::action::{Loss, Restart};
use super::host::{Host, Release, core};
use super::properties::{CHUNKS_SURVIVE, MATCHES_STORE};
use super::space::{FOREIGN_BATCH, batches};
use super::store::Store;
use super::tables::{Contents, Damaged};
use crate::sampled::{Violation, require};
use crate::shared::Shared;

impl Cluster {
    /// Replaces a node's process. Its peers have yet to notice that their connections are gone.
    pub(super) fn restart(&mut self, node: u8, restart: Restart) -> Result<(), Violation> {
        self.drop_links(node);
        let peers = self.nodes();
        let peers = Vec::from_iter(peers.filter(|peer| self.link(node, *peer).is_reachable));
        let host = &mut *self.hosts[usize::from(node)];
        let before = host.store.contents.clone();
        host.stop(restart)?;

        let trusts_snapshots = self.trusts_snapshots || !host.release.detects_crashed_stores();
        let store = &mut host.store;
        let starts = match restart {
            _ if !store.keeps_epochs => 0,
            Restart::Often => Restart::OFTEN,
            _ => 1,
        };
        for start in 0..starts {
            if trusts_snapshots || start > 0 {
                store.close();
            }
            // Real IDs are random, so these use all 64 bits and have no order.
            self.latest_epoch = self.latest_epoch.wrapping_add(0x9e37_79b9_7f4a_7c15);
            store.begin_epoch(self.latest_epoch)?;
        }
        let verifier = batches(store.accepted_batches);
        store.transact(|tables| store::accept(tables, &verifier));
        if restart == Restart::AcceptLoss {
            store.transact(|tables| repair::end(tables, true));
            store.contents.history.destroyed = Default::default();
        }

        host.life += 1;
        host.core = core(store, host.core.settings().max_page);
        host.topology = Topology::new(store.overlay, host.topology.depth());
        host.unsearched = Unsearched::new(peers.clone(), store.contents.is_repairing());
        host.has_peers = !peers.is_empty();
        host.awaited = peers;
        host.streams = Default::default();
        host.serving = Default::default();
        host.pulling = Default::default();
        host.store.check_survivors(&before, restart)
    }
}

impl Host {
    /// Ends the process, and does to its store what `restart` says.
    fn stop(&mut self, restart: Restart) -> Result<(), Violation> {
        use Restart::*;
        let store = &mut self.store;
        if matches!(
            restart,
            Clean | Backup | AcceptBatch | SwapBatch | AcceptLoss | Often
        ) {
            store.close();
        }
        match restart {
            Clean | Kill | Often | AcceptLoss => {}
            PowerLoss => {
                if let Some(synced) = store.synced.take() {
                    store.contents = synced;
                }
            }
            Upgrade => {
                self.release = Release::Current;
                self.was_upgraded = true;
                store.keeps_epochs = true;
                store.has_versions = true;
            }
            Backup => self.backup = Some(store.contents.clone()),
            AcceptBatch => store.accepted_batches |= 1 << FOREIGN_BATCH,
            SwapBatch => store.accepted_batches ^= 0b110,
            Restore => store.replace(self.backup.clone().expect("a backup was made")),
            LoseStore => store.replace(Shared::default()),
            Rebuild => store.rebuild(Loss::OldestChunk)?,
            Salvage(loss) => store.rebuild(loss)?,
        }
        self.was_replaced |= matches!(restart, Restore | LoseStore | Rebuild | Salvage(_));
        Ok(())
    }
}

impl Store {
    fn close(&mut self) {
        self.transact(store::end_epoch);
        self.contents.history.is_closed = true;
    }

    fn begin_epoch(&mut self, id: u64) -> Result<(), Violation> {
        let earlier = self.contents.epochs.clone();
        let mut cursors = self.contents.cursors.to_vec();
        if !self.contents.history.is_closed && !earlier.is_empty() {
            cursors.fill(0);
        }
        self.contents.history.is_closed = false;
        self.transact(|tables| store::begin_epoch(tables, id));
        let latest = Epoch { id, cursors };
        let kept = &earlier[earlier.len().saturating_sub(EPOCHS - 1)..];
        require!(
            MATCHES_STORE,
            self.contents.epochs.split_last() == Some((&latest, kept)),
            "the epochs are {:?} instead of {kept:?} and {latest:?}",
            *self.contents.epochs
        );
        Ok(())
    }

    fn rebuild(&mut self, loss: Loss) -> Result<(), Violation> {
        let damaged = Damaged::new(&self.contents, loss);
        let mut new = Contents::default();
        let filled = rebuild::fill(&damaged, &mut new, &self.overlay);
        require!(
            CHUNKS_SURVIVE,
            filled.is_ok(),
            "the rebuild ends with {filled:?}"
        );
        let destroyed = &mut new.history.destroyed;
        destroyed.clone_from(&self.contents.history.destroyed);
        if loss == Loss::LostTable {
            destroyed.change_each(|has_address| *has_address = false);
        }
        if let Some(address) = damaged.chunk
            && self.contents.is_indexed(address)
        {
            destroyed.insert(address, damaged.entry.is_none());
        }
        self.replace(Shared::new(new));
        self.check_index(&self.contents)
    }

    /// Checks the chunks after a restart, given the contents before it.
    fn check_survivors(&self, before: &Contents, restart: Restart) -> Result<(), Violation> {
        let now = &self.contents;
        match restart {
            Restart::Restore | Restart::LoseStore => {}
            Restart::Rebuild | Restart::Salvage(_) => {
                for address in before.places.keys() {
                    require!(
                        CHUNKS_SURVIVE,
                        now.is_indexed(*address) != now.history.destroyed.contains(address),
                        "the rebuilt index is wrong about chunk {address}"
                    );
                }
            }
            _ => require!(
                CHUNKS_SURVIVE,
                now.index == before.index && now.cursors == before.cursors,
                "the restart changes the index from {:?} to {:?}",
                before.index,
                now.index
            ),
        }
        self.check_losses()
    }

    /// Checks that the store reports no destroyed chunk as simply absent.
    pub(super) fn check_losses(&self) -> Result<(), Violation> {
        let contents = &*self.contents;
        for address in contents.history.destroyed.keys() {
            require!(
                CHUNKS_SURVIVE,
                contents.is_repairing() || repair::is_lost(contents, address) == Ok(true),
                "the store has forgotten that it lost chunk {address}"
            );
        }
        Ok(())
    }
}
