//! The history variables and properties of the counter with grouped commits.

use concord_systems::counter::{
    Acknowledged, CallId, Commit, Direction, Failure, Small, SmallAddress, SmallKey, State,
};
use concord_systems::map::FlatMap;
use concord_systems::merkle::{Block, Disk, SortedMap};
use serde::Serialize;
use serde_json::Value;

use crate::assumptions::no_disk_loss;
use crate::checker::Stated;
use crate::cluster::{Cause, Effect, Event, Host, Seen, call_of, letter};
use crate::merkle::count_text;
use crate::predicates::{invariant, node_name};
use crate::readable;

use super::properties::{Cluster, DIRECTIONS, GlobalState, KEYS};
use super::protocol::{Call, Counter, Timer, bumps_text, own_write};
use super::{causes, oracle};

/// The node, direction and key of a sub-counter that the node's current incarnation writes.
type OwnKey = (u8, Direction, u8);

/// History variables for grouped commits: the counter updates that clients made, and the totals that must be durable.
/// Covers only each node's current incarnation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct Promises {
    /// The number of increments or decrements that each sub-counter accepted.
    counted: SortedMap<OwnKey, u64>,
    /// Totals that must survive a crash.
    durable: SortedMap<OwnKey, u64>,
    /// For each call in progress, the totals that must survive a crash once it returns.
    asked: FlatMap<CallId, Vec<(OwnKey, u64)>>,
    /// Whether a crash lost a total that was promised to be durable.
    broken: bool,
    /// Whether an incarnation wrote a total that does not exceed all its earlier totals.
    total_fell: bool,
}

impl Promises {
    /// Returns the number of updates that the node's current incarnation accepted for a sub-counter.
    pub(super) fn counted(&self, own: OwnKey) -> u64 {
        self.counted.get(&own).copied().unwrap_or(0)
    }

    fn durable(&self, own: OwnKey) -> u64 {
        self.durable.get(&own).copied().unwrap_or(0)
    }

    pub(super) fn note(&mut self, protocol: &Counter, seen: &Seen<'_, Counter>) {
        let node = seen.node as u8;
        match seen.cause {
            Cause::Start => self.forget_life(node),
            Cause::Event(Event::Call { token, call }) => {
                self.note_call(protocol, node, *token, *call);
            }
            Cause::Event(Event::Tick(Timer::Flush)) => self.note_flush(node, flush_token(node)),
            _ => {}
        }
        for effect in seen.effects {
            if let Effect::Reply { token, reply } = effect
                && let Some(asked) = self.asked.remove(token)
                && matches!(reply, Ok(_) | Err(Failure::PublishFailed))
            {
                self.promise(asked);
            }
        }
        for token in seen.abandoned {
            self.asked.remove(token);
        }
        self.note_write(seen);
        if seen.crashed {
            self.asked.remove(&flush_token(node));
            self.broken |= seen
                .before
                .and_then(|machine| self.lost_total(machine, seen.disk))
                .is_some();
        }
    }

    fn forget_life(&mut self, node: u8) {
        for totals in [&mut self.counted, &mut self.durable] {
            totals.retain(|(of, ..), _| *of != node);
        }
    }

    fn note_call(&mut self, protocol: &Counter, node: u8, token: CallId, call: Call) {
        let own = match call {
            Call::Increment(key) => (node, Direction::Incr, key),
            Call::Decrement(key) => (node, Direction::Decr, key),
            Call::Flush => return self.note_flush(node, token),
            Call::IncrementUnreadable(_) | Call::Forge(..) => return,
        };
        let total = self.counted(own) + 1;
        self.counted.insert(own, total);
        if protocol.contract != Commit::Grouped(Acknowledged::Counted) {
            self.asked.insert(token, vec![(own, total)]);
        }
    }

    fn note_flush(&mut self, node: u8, token: CallId) {
        let counted = self.counted.iter();
        let own = counted.filter(|((of, ..), _)| *of == node);
        let own = own.map(|(own, total)| (*own, *total)).collect();
        self.asked.insert(token, own);
    }

    fn promise(&mut self, asked: Vec<(OwnKey, u64)>) {
        for (own, total) in asked {
            let total = total.max(self.durable(own));
            self.durable.insert(own, total);
        }
    }

    fn note_write(&mut self, seen: &Seen<'_, Counter>) {
        let (Some(machine), Some(written)) = (seen.before, own_write(seen)) else {
            return;
        };
        self.total_fell |= larger_total(machine, written).is_some();
    }

    /// Describes a promised total that is not on the `disk` that a crash of `machine` left.
    pub(super) fn lost_total(&self, machine: &State<Small>, disk: &Disk<Small>) -> Option<String> {
        let mut owned = self
            .durable
            .iter()
            .filter(|((node, ..), _)| node == machine.node());
        owned.find_map(|(own, promised)| {
            let stored = stored(disk, machine.generation(), *own);
            (stored < *promised).then(|| format!(
                "after the crash, the disk holds {stored} of {}, but returned calls promised {promised}", own_text(*own)
            ))
        })
    }

    /// Returns the accepted and the durable totals as counterexamples display them.
    pub(super) fn displayed(&self) -> Value {
        readable::parts([
            ("counted", totals(&self.counted)),
            ("promised durable", totals(&self.durable)),
        ])
    }
}

/// Returns an earlier total of the sub-counter that is at least the total in `written`.
pub(super) fn larger_total(machine: &State<Small>, written: &Block<Small>) -> Option<u64> {
    let blocks = machine.store().disk().blocks.values();
    let totals = blocks
        .filter(|block| block.key == written.key)
        .map(|block| block.value);
    totals.max().filter(|total| *total >= written.value)
}

/// Names an own sub-counter, such as `a's increments of k0`.
pub(super) fn own_text((node, direction, key): OwnKey) -> String {
    format!("{}'s {}", letter(node), bumps_text(direction, key))
}

/// Returns `totals` for display, keyed by the names of their sub-counters.
pub(super) fn totals(totals: &SortedMap<OwnKey, u64>) -> Value {
    readable::parts(
        totals
            .iter()
            .map(|(own, total)| (own_text(*own), (*total).into())),
    )
}

/// Returns the call id of a node's timer-driven flush. No client call has this id.
pub(super) fn flush_token(node: u8) -> CallId {
    CallId::MAX - CallId::from(node)
}

/// Returns the enabled timer steps of a node with grouped commits: flushing the pending updates, unless the timer
/// already requested a flush, and storing a block.
pub(super) fn ticks(machine: &State<Small>) -> impl Iterator<Item = Timer> {
    let [now, next] = machine.flush_callers();
    let token = flush_token(*machine.node());
    let is_asked = now.contains(&token) || next.contains(&token);
    let flush = !is_asked && (machine.has_unflushed() || !next.is_empty());
    let store = machine.store().storing().is_some();
    let flush = flush.then_some(Timer::Flush);
    flush.into_iter().chain(store.then_some(Timer::Store))
}

/// Returns the stored total of a sub-counter, or 0 if it has no entry.
pub(super) fn stored(disk: &Disk<Small>, generation: u8, (node, direction, key): OwnKey) -> u64 {
    let own = SmallKey {
        direction,
        key,
        node,
        generation,
    };
    disk.entries.get(&own).map_or(0, |entry| entry.value)
}

type Claim = crate::checker::Claim<Cluster>;

/// Returns the properties of grouped commits, which replace those that assume one write per update.
pub(super) fn properties(acknowledged: Acknowledged) -> Vec<Stated<Cluster>> {
    vec![
        invariant!(
            "in_doubt_unflushed",
            total_out_of_range,
            "A node's own sub-counter is at least the total that returned calls promised to be \
             durable, and at most the number of accepted updates."
        )
        .id("CTR-S6")
        .witness("counted_during_flush"),
        Claim::always("flushed_totals_rise", |_, state| {
            !state.ghost().promises.total_fell
        })
        .stated("The totals that one incarnation writes to a sub-counter strictly increase.")
        .explains_path(causes::flushed_total_fell)
        .witness("flushed_two_keys"),
        Claim::always("acknowledged_survives", |_, state| {
            !state.ghost().promises.broken
        })
        .stated(
            "Once a call that waits for a flush has returned, its own update and all earlier \
             updates on its node survive a crash.",
        )
        .explains_path(causes::promise_broken)
        .witness("crashed_between_count_and_flush"),
        invariant!(
            "announced_is_durable",
            undurable_announcement,
            "Every block in an in-flight announcement is durable on the announcing node: it is \
             stored, and also processed if that node wrote it. Assumes that no disk is lost."
        )
        .assumes(no_disk_loss())
        .witness("crashed_within_flush"),
        invariant!(
            "live_value_is_current",
            wrong_live_value,
            "A node's live value equals a read of its store that also includes the unflushed \
             updates of its current incarnation."
        )
        .witness("counted_during_flush"),
        Claim::sometimes("flushed_two_keys", flushed_two_keys)
            .stated("One block of a flush is stored and the next is not."),
        Claim::sometimes("counted_during_flush", counted_during_flush)
            .stated("An update was accepted during a flush that does not include it."),
        Claim::sometimes("crashed_between_count_and_flush", crashed_unflushed)
            .stated("A crash lost an update that was accepted but not flushed."),
        Claim::sometimes("crashed_within_flush", crashed_within_flush)
            .stated("A crash interrupted a flush and left a block stored but not merged."),
        Claim::sometimes("two_callers_shared_one_flush", two_callers_shared_one_flush)
            .stated("Two clients wait for the same flush.")
            .when(acknowledged != Acknowledged::Counted),
    ]
}

/// Returns every sub-counter that an incarnation of `node` may write.
pub(super) fn owns(node: usize) -> impl Iterator<Item = OwnKey> {
    let pairs = DIRECTIONS.iter().flat_map(|direction| {
        let keys = KEYS.iter();
        keys.map(move |key| (*direction, *key))
    });
    pairs.map(move |(direction, key)| (node as u8, direction, key))
}

fn total_out_of_range(_: &Cluster, state: &GlobalState) -> Option<String> {
    let promises = &state.ghost().promises;
    state.machines().find_map(|(node, machine)| {
        owns(node).find_map(|own| {
            let (_, direction, key) = own;
            let stored = stored(machine.store().disk(), machine.generation(), own);
            let (promised, counted) = (promises.durable(own), promises.counted(own));
            let (flushed, in_memory) = (machine.flushed(direction, &key), machine.counted(direction, &key));
            let error = if !(promised..=counted).contains(&stored) {
                format!("{stored} stored, expected between the {promised} promised and the {counted} counted")
            } else if flushed > stored {
                format!("the node regards {flushed} as flushed, but has stored {stored}")
            } else if in_memory != counted {
                format!("the node counts {in_memory}, but clients made {counted}")
            } else {
                return None;
            };
            Some(format!("{}: {error}", own_text(own)))
        })
    })
}

fn undurable_announcement(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    state.network.packets().iter().find_map(|packet| {
        let disk = state.hosts[usize::from(packet.from)].durable(&cluster.protocol);
        packet.message.0.iter().find_map(|address| {
            let missing = match disk.blocks.get(address) {
                None => "stored",
                Some(block)
                    if block.key.node == packet.from && !disk.processed.contains(address) =>
                {
                    "merged"
                }
                Some(_) => return None,
            };
            Some(format!(
                "{} announced the block {address:?}, but has not durably {missing} it",
                letter(packet.from)
            ))
        })
    })
}

fn wrong_live_value(_: &Cluster, state: &GlobalState) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        KEYS.iter().find_map(|key| {
            let live = DIRECTIONS.map(|direction| {
                let own = (node as u8, direction, *key);
                let disk = machine.store().disk();
                let flushed = stored(disk, machine.generation(), own);
                let others = oracle::sum(disk, direction, *key).wrapping_sub(flushed);
                others.wrapping_add(state.ghost().promises.counted(own))
            });
            let (read, expected) = (machine.live_value(key), live[0].saturating_sub(live[1]));
            (read != Ok(expected)).then(|| format!(
                "the live value of k{key} at {} is {}, expected {expected} (increments {}, decrements {})",
                node_name(node), count_text(read), live[0], live[1]
            ))
        })
    })
}

fn flushed_two_keys(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().any(|(_, machine)| {
        let block = machine.store().storing();
        block.is_some_and(|block| unmerged(machine.store().disk(), &block.parents))
    })
}

/// Returns whether any of the blocks is stored but not merged.
fn unmerged<'a>(disk: &Disk<Small>, blocks: impl IntoIterator<Item = &'a SmallAddress>) -> bool {
    let mut blocks = blocks.into_iter();
    blocks.any(|block| disk.blocks.contains(block) && !disk.processed.contains(block))
}

fn counted_during_flush(_: &Cluster, state: &GlobalState) -> bool {
    let promises = &state.ghost().promises;
    let flushing = state
        .machines()
        .filter(|(_, machine)| machine.is_flushing());
    flushing.into_iter().any(|(node, _)| {
        let asked = promises.asked.get(&flush_token(node as u8));
        asked.is_some_and(|asked| {
            let mut owns = owns(node);
            owns.any(|own| {
                promises.counted(own) > 0 && !asked.contains(&(own, promises.counted(own)))
            })
        })
    })
}

fn crashed_unflushed(cluster: &Cluster, state: &GlobalState) -> bool {
    let stopped = |host: &Host<Counter>| host.machine.is_none() && host.lives > 0;
    let hosts = state.hosts.iter().enumerate();
    hosts.filter(|(_, host)| stopped(host)).any(|(node, host)| {
        let disk = host.durable(&cluster.protocol);
        owns(node)
            .any(|own| stored(disk, host.lives - 1, own) < state.ghost().promises.counted(own))
    })
}

fn crashed_within_flush(cluster: &Cluster, state: &GlobalState) -> bool {
    state.hosts.iter().enumerate().any(|(node, host)| {
        let disk = host.durable(&cluster.protocol);
        let blocks = disk.blocks.iter();
        let mut own = blocks.filter(|(_, block)| usize::from(block.key.node) == node);
        host.machine.is_none() && own.any(|(address, _)| !disk.processed.contains(address))
    })
}

fn two_callers_shared_one_flush(cluster: &Cluster, state: &GlobalState) -> bool {
    state.machines().any(|(_, machine)| {
        let [now, _] = machine.flush_callers();
        let of_clients = now.iter().filter(|call| {
            let (client, _) = call_of(**call);
            client < cluster.bounds.clients.len()
        });
        of_clients.count() > 1
    })
}
