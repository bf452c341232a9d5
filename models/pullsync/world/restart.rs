//! The end of a node's process, the fate of its store, and the start of the next process.

use std::num::NonZeroU64;

use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::violation::joined;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::epoch::Epoch;
use concord_pullsync::limits::EPOCHS;
use concord_pullsync::process::repair::{self, LostChunks, Missing};
use concord_pullsync::process::{Input, Options, rebuild, store};
use concord_pullsync::{Chunk, Process, Settings};
use concord_search::model::MarkKind;

use super::Cluster;
use super::action::{Loss, Restart};
use super::drawing::{event, tell_stop};
use super::host::Host;
use super::properties::{CHUNKS_SURVIVE, DELETED_STAYS_DELETED, MATCHES_STORE};
use super::space::{FOREIGN_BATCH, Names, batches, bin_at};
use super::store::{Access, Store};
use super::tables::{Contents, Damaged};
use super::wording::show_entries;

impl Cluster {
    /// Replaces a node's process. Its peers have yet to notice that their connections are gone.
    pub(super) fn restart(&mut self, node: u8, restart: Restart) -> Result<(), Violation> {
        tell_stop(node, restart, self.host(node).is_down);
        self.drop_links(node);
        // The new process gets its first input even if its machine stays down.
        let verdict = story::untold(|| self.replace_process(node, restart));
        if !self.host(node).is_down {
            event(MarkKind::Start, node);
        }
        verdict
    }

    fn replace_process(&mut self, node: u8, restart: Restart) -> Result<(), Violation> {
        let peers = self.nodes();
        let peers = Vec::from_iter(peers.filter(|peer| self.link(node, *peer).is_reachable));
        // Nodes may share one list of peers, so every other one has itself at the end of its list.
        let lists_itself = node % 2 == 1;
        let host = &mut *self.hosts[usize::from(node)];
        let before = host.store.contents.clone();
        host.stop(restart)?;

        let starts = match restart {
            Restart::Often => Restart::OFTEN,
            _ => 1,
        };
        for start in 0..starts {
            if self.variant == Some("snapshot_trusted") || start > 0 {
                host.store.close();
            }
            // Real IDs are random, so these use all 64 bits and have no order.
            self.latest_epoch = self.latest_epoch.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let epoch = NonZeroU64::new(self.latest_epoch).expect("the IDs repeat only after 2^64");
            let settings = Settings {
                overlay: host.store.overlay,
                verifier: batches(host.store.accepted_batches),
                ..Settings::clone(host.core().settings())
            };
            let options = Options {
                depth: host.process.depth(),
                peers: peers.len() + usize::from(lists_itself),
                lost: match restart {
                    Restart::AcceptLoss => LostChunks::GiveUp,
                    _ => LostChunks::Keep,
                },
            };
            let verdict;
            (host.process, verdict) = host.store.start(settings, epoch, options);
            verdict?;
        }
        if restart == Restart::AcceptLoss {
            let history = &mut host.store.contents.history;
            for address in std::mem::take(&mut history.destroyed).keys() {
                history.uploads.remove(address);
            }
        }

        let configured = peers.len();
        host.life += 1;
        host.eviction = None;
        host.is_dead = restart == Restart::Death;
        host.is_down = restart == Restart::Outage || host.is_dead;
        host.awaited.clone_from(&peers);
        host.configured = peers;
        host.streams = Default::default();
        host.serving = Default::default();
        host.pulling = Default::default();
        host.store.check_durable()?;
        host.store.check_survivors(&before, restart)?;
        if lists_itself {
            self.input(
                node,
                Input::DialledItself { configured },
                &mut Witnessed::default(),
            )?;
        }
        Ok(())
    }
}

impl Host {
    /// Ends the process, and does to its store what `restart` says.
    fn stop(&mut self, restart: Restart) -> Result<(), Violation> {
        use Restart::*;
        let store = &mut self.store;
        if restart.is_clean() {
            let stopped = self.process.stop(&mut Access::new(store, &mut Vec::new()));
            stopped.expect("no fault is injected");
        }
        match restart {
            Clean | Kill | Outage | Death | Often | AcceptLoss => {}
            PowerLoss => {
                if let Some(synced) = store.synced.take() {
                    store.contents = synced;
                }
            }
            Downgrade | Upgrade => self.is_downgraded = restart == Downgrade,
            Backup => self.backup = Some(store.contents.clone()),
            AcceptBatch => store.accepted_batches |= 1 << FOREIGN_BATCH,
            SwapBatch => store.accepted_batches ^= 0b110,
            Restore => store.replace(self.backup.clone().expect("a backup was made")),
            LoseStore => store.replace(Shared::default()),
            Rebuild => store.rebuild(Loss::OldestChunk)?,
            Salvage(loss) => store.rebuild(loss)?,
        }
        self.was_replaced |= restart.replaces_store();
        Ok(())
    }
}

impl Store {
    /// Starts a process on the store, and returns it with the result of the checks.
    pub(super) fn start(
        &mut self,
        settings: Settings<Names>,
        epoch: NonZeroU64,
        options: Options,
    ) -> (Process<Names>, Result<(), Violation>) {
        let chunks = self.contents.count_lost();
        let listing = self
            .contents
            .listing()
            .filter(|_| options.lost == LostChunks::GiveUp);
        let expected = listing.map(|listing| Missing { chunks, listing });
        let mut faults = Vec::new();
        let mut access = Access::new(self, &mut faults);
        let started = Process::start(&mut access, settings, epoch, options);
        let (process, given_up) = started.expect("no fault is injected");
        access.check(|_| {
            require!(
                MATCHES_STORE,
                given_up == expected,
                "the start gives up {given_up:?}, expected {expected:?}"
            );
            Ok(())
        });
        (process, access.verdict)
    }

    pub(super) fn close(&mut self) {
        self.transact(store::end_epoch);
        self.contents.history.is_closed = true;
    }

    pub(super) fn begin_epoch(&mut self, id: NonZeroU64) -> Result<(), Violation> {
        let earlier = self.contents.epochs.clone();
        let mut cursors = self.contents.cursors.to_vec();
        if !self.contents.history.is_closed && !earlier.is_empty() {
            cursors.fill(0);
        }
        self.contents.history.is_closed = false;
        self.transact(|tables| store::begin_epoch(tables, id));
        let latest = Epoch {
            id: id.get(),
            cursors,
        };
        let kept = &earlier[earlier.len().saturating_sub(EPOCHS - 1)..];
        require!(
            MATCHES_STORE,
            self.contents.epochs.split_last() == Some((&latest, kept)),
            "the store's epochs begin at the cursors {:?}, expected the earlier {:?} and a new one at {:?}",
            Vec::from_iter(self.contents.epochs.iter().map(|epoch| &epoch.cursors)),
            Vec::from_iter(kept.iter().map(|epoch| &epoch.cursors)),
            latest.cursors
        );
        Ok(())
    }

    fn rebuild(&mut self, loss: Loss) -> Result<(), Violation> {
        let mut damaged = Damaged::new(&self.contents, loss);
        let mut new = Contents::default();
        let filled = rebuild::fill(&damaged, &mut new, &self.overlay);
        require!(
            CHUNKS_SURVIVE,
            filled.is_ok(),
            "the rebuild must succeed, but fails: {}",
            filled.err().unwrap_or_default()
        );
        if loss == Loss::Format {
            // Only the bins can then show that a node was started with the file of another one.
            let other = u8::from(self.overlay == 0);
            let is_foreign = (self.contents.index.iter())
                .any(|(place, address)| place.0 != bin_at(other, *address));
            require!(
                MATCHES_STORE,
                rebuild::fill(&damaged, &mut Contents::default(), &other).is_err() == is_foreign,
                "a rebuild for another overlay must fail exactly if the bins differ"
            );
        }
        if matches!(loss, Loss::Format | Loss::LostTable) {
            // One of these tables or the format record must show that the file is a chunk store.
            let tables = &[rebuild::Table::Chunks, rebuild::Table::Epochs];
            for absent in [&tables[..1], &tables[1..], tables] {
                damaged.absent = absent;
                let refusal =
                    rebuild::fill(&damaged, &mut Contents::default(), &self.overlay).err();
                require!(
                    CHUNKS_SURVIVE,
                    refusal.is_some() == (loss == Loss::Format && absent == tables),
                    "the rebuild of a file without the tables {absent:?} has the error {refusal:?}"
                );
            }
        }
        (new.history.uploads).clone_from(&self.contents.history.uploads);
        (new.history.deleted).clone_from(&self.contents.history.deleted);
        (new.history.ever_deleted).clone_from(&self.contents.history.ever_deleted);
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
        check_rebuilt(&self.contents, &new, damaged.entry)?;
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
                        "after the rebuild, #{address} must have an ID exactly if it is intact, but it has {}",
                        if now.is_indexed(*address) {
                            "one"
                        } else {
                            "none"
                        }
                    );
                }
            }
            _ => require!(
                CHUNKS_SURVIVE,
                now.index == before.index && now.cursors == before.cursors,
                "a restart must keep the index, but changes it from {} to {}",
                show_index(before),
                show_index(now)
            ),
        }
        if restart == Restart::AcceptLoss {
            require!(
                CHUNKS_SURVIVE,
                !now.is_repairing()
                    && now.count_lost() == 0
                    && repair::is_lost(&**now, &u8::MAX) == Ok(false),
                "the store still reports chunks as lost, although they were given up"
            );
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
                "the store has forgotten that it lost #{address}"
            );
        }
        Ok(())
    }
}

fn show_index(contents: &Contents) -> String {
    let bins = (0..).zip(contents.cursors).map(|(bin, cursor)| {
        let entries = show_entries(contents.entries(bin));
        format!("bin {bin} {entries} with the cursor {cursor}")
    });
    format!("[{}]", joined(bins, ", "))
}

/// Checks that a rebuild has kept the intact records, and dropped those that may be stale (spec 3.3).
fn check_rebuilt(old: &Contents, new: &Contents, lost_entry: Option<u8>) -> Result<(), Violation> {
    for address in old.history.deleted.keys() {
        require!(
            DELETED_STAYS_DELETED,
            !new.is_indexed(*address) && new.tombstones.get(address) == old.tombstones.get(address),
            "the rebuild forgets that #{address} was deleted"
        );
    }
    for Chunk { address, .. } in &new.chunks {
        require!(
            CHUNKS_SURVIVE,
            new.stamps.get(address) == old.stamps.get(address),
            "the rebuild changes the stamps of #{address}"
        );
        require!(
            MATCHES_STORE,
            new.is_upload(*address) == old.is_upload(*address)
                && (lost_entry == Some(*address)
                    || new.places.get(address) == old.places.get(address)),
            "the rebuild changes the ID of #{address}, or whether it is an upload"
        );
    }
    require!(
        MATCHES_STORE,
        lost_entry.is_some() || new.cursors == old.cursors,
        "the rebuild changes the cursors from {:?} to {:?}",
        old.cursors,
        new.cursors
    );
    require!(
        MATCHES_STORE,
        new.sets.is_empty() && new.epochs.is_empty(),
        "the rebuild must drop all sealed IDs and epochs, but keeps some"
    );
    Ok(())
}
