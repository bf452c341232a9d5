//! The searched models of pullsync.
//!
//! Node `a` puts the first four chunks into its bins 1, 1, 2 and 1. With pages of two, they fill one page, begin a
//! second, and reach a second bin.

use concord_checker::registry::{Precompiled, Status, Variant};
use concord_model_harness::view::Observable;
use concord_model_harness::world::preset::{self, Script, Searched as _};
use concord_pullsync::Mode;

use super::action::Action::{Call as At, Restart as Restarts};
use super::action::{Action, Call, Fault, Forgery, Loss, Operation, Pick, Publication, Restart};
use super::properties::*;
use super::{Cluster, SNAPSHOT_TRUSTED};
use crate::reading::Pullsync;

type Preset = preset::Preset<Cluster>;

const A: u8 = 0;
const B: u8 = 1;
const C: u8 = 2;

const SYNCED: &str = "all nodes start with the four chunks that were uploaded to a";

/// Returns the summary and the registry entry of each preset, quickest first.
pub fn models() -> Vec<(
    &'static str,
    Precompiled<impl Observable<Reading = Pullsync>>,
)> {
    let presets = [
        repairs(),
        uploaders(),
        batches(),
        reconnects(),
        recoveries(),
        damage(),
        upgrades(),
        races(),
        evictions(),
        rebuilds(),
        tombstones(),
        mishaps(),
        cancels(),
        stores(),
        versions(),
        neighbours(),
        clones(),
        queues(),
        network(),
        store_errors(),
        removals(),
        deferrals(),
    ];
    presets.into_iter().map(Preset::model).collect()
}

/// Returns `pullsync/search`, on which users check their own properties.
#[inline]
pub fn observed() -> Precompiled<impl Observable<Reading = Pullsync>> {
    let bounds = &[
        ("calls", 2),
        ("crashes", 1),
        ("data_losses", 1),
        ("preemptions", 1),
    ];
    Preset::new("pullsync/search", "", bounds)
        .after("the nodes start connected", |script| script.settle())
        .only(
            "only a gets calls, each of which uploads one chunk or deletes its oldest one",
            |_, action| match *action {
                At(node, Call::Upload(1) | Call::Delete(Pick::Oldest)) => node == A,
                At(_, Call::Upload(_) | Call::Delete(_) | Call::Evict) => false,
                // An outage and its end do the same.
                Restarts(_, Restart::Kill) => false,
                _ => action.is_ordinary(),
            },
        )
        .observed()
}

fn fill(script: &mut Script<'_, Cluster>) {
    script.take(At(A, Call::Upload(4)));
}

/// Returns `c`, or `b` if there are only two nodes.
fn third(script: &Script<'_, Cluster>) -> u8 {
    C.min(script.world().nodes().end - 1)
}

fn set_depth(script: &mut Script<'_, Cluster>, depth: u8) {
    for node in script.world().nodes() {
        script.take(At(node, Call::Depth(depth)));
    }
}

fn sync(script: &mut Script<'_, Cluster>) {
    fill(script);
    script.settle();
}

fn uploaders() -> Preset {
    const PARTIAL_SEALED: Variant = Variant::upstream(
        "partial_sealed",
        &["D43"],
        &[SEALED_IMPLIES_PRESENT.name],
        Status::Fixed,
        "A puller seals an offered range although its stream broke before all chunks had arrived.",
    );
    Preset::new(
        "pullsync/uploaders",
        "Checks the current core in every interleaving, while either node receives an upload and a message is lost.",
        &[("calls", 1), ("losses", 1)],
    )
    .full(&[("calls", 2)])
    .after("the nodes start connected", |script| script.settle())
    .only(
        "each call uploads one chunk, a stream times out only if a message or its opening is lost, and a node retries \
        only while no message is in flight",
        |_, action| match action { At(_, call) => *call == Call::Upload(1), Action::Expire(_) | Action::Refuse(..) => false, _ => true },
    )
    .reaches(
        "chunks_pulled",
        &[SEALED_IMPLIES_PRESENT, EVENTUAL_REPLICATION, STREAMS_END, CODEC_ROUND_TRIP],
    )
    .reaches("exchange_cancelled", &[CANCELS_FAILURES])
    .variant(PARTIAL_SEALED, &[])
}

fn races() -> Preset {
    Preset::new(
        "pullsync/races",
        "Checks the current core in every interleaving, while both nodes publish payloads for one address.",
        &[("calls", 2), ("max_page", 1)],
    )
    .full(&[("calls", 3)])
    .after("all nodes start with the one chunk that was uploaded to a", |script| {
        script.take(At(A, Call::Upload(1)));
        script.settle();
    })
    .only("each call uploads another payload for the initial chunk, and a node retries only while no message is in flight", |_, action| match action {
        At(_, call) => matches!(call, Call::Republish(Pick::Newest, Publication::Newer | Publication::Tied)),
        _ => false,
    })
    .reaches("payload_replaced", &[VERSIONS_CONVERGE, EXCHANGES_END])
}

fn network() -> Preset {
    Preset::new(
        "pullsync/network",
        "Checks the current core with one fault of the network or of a node at any point of a first sync.",
        &[("faults", 1), ("preemptions", 1)],
    )
    .full(&[("faults", 2)])
    .after("a starts with four chunks", fill)
    .only(
        "each call uploads one chunk, and no store is damaged, backed up or made to fail",
        |_, action| match action {
            At(_, call) => matches!(call, Call::Upload(1) | Call::Close),
            Restarts(_, restart) => matches!(restart, Restart::PowerLoss | Restart::Kill | Restart::LoseStore),
            Action::Inject(_) | Action::Request(..) => false,
            _ => true,
        },
    )
    .reaches(
        "partial_page_stored",
        &[WRITES_IN_ORDER, EXCHANGE_OUTCOME, WORKERS_EXACT, REQUESTS_MISSING_ONLY],
    )
    .reaches("bad_page_bisected", &[ONLY_VALID_STORED, EXCHANGES_END])
    .reaches("chunks_pulled", &[SEALED_IMPLIES_PRESENT, TOPMOST_BACKED])
}

fn removals() -> Preset {
    Preset::new(
        "pullsync/removals",
        "Checks the current core while a call removes, replaces or stops pulling chunks that are being exchanged.",
        &[("calls", 1), ("preemptions", 1)],
    )
    .full(&[("calls", 2)])
    .after(
        "all nodes start with four chunks, and a has just received four more",
        |script| {
            sync(script);
            fill(script);
        },
    )
    .only("no call uploads more than one chunk or payload", |_, action| {
        !matches!(action, At(_, Call::Upload(2..) | Call::UploadForeign | Call::UploadSeries(_)))
    })
    .reaches("chunk_withheld", &[DELIVERS_WANTED])
    .reaches("confirmed_chunk_evicted", &[LAST_COPY_KEPT])
}

fn versions() -> Preset {
    Preset::new(
        "pullsync/versions",
        "Checks the current core while both nodes upload, republish, cache, delete and evict the same chunks.",
        &[("calls", 2), ("preemptions", 0)],
    )
    .full(&[("calls", 3)])
    .after(SYNCED, sync)
    .only("no call uploads 20 chunks", |_, action| {
        !matches!(action, At(_, Call::Upload(20)))
    })
    .reaches(
        "payload_replaced",
        &[VERSIONS_CONVERGE, UPLOADS_KEPT, MATCHES_STORE, IDS_UNIQUE],
    )
    .reaches("confirmed_chunk_evicted", &[LAST_COPY_KEPT, UPLOADS_NOT_EVICTED])
    .reaches("deleted_chunk_offered", &[DELETED_STAYS_DELETED])
}

fn evictions() -> Preset {
    Preset::new(
        "pullsync/evictions",
        "Checks the current core while two nodes evict one chunk, which changes between its confirmation and its deletion.",
        &[("events", 3), ("preemptions", 0), ("replicas", 3), ("eviction_phases", 2)],
    )
    .full(&[("events", 4)])
    .after("all nodes start as peers of a, with the one chunk that was uploaded to a", |script| {
        // Only an uploader confirms an eviction, and in a larger ring, c is no peer of a.
        if script.setup.size::<u8>("clones") == 0 {
            for node in script.world().nodes().skip(1) {
                script.take(Action::Join(A, node));
            }
        }
        script.take(At(A, Call::Upload(1)));
        script.settle();
    })
    .only("only b and c evict, only a and b receive new payloads, and only a crashes", |_, action| {
        matches!(
            action,
            At(B | C, Call::Evict)
                | At(A | B, Call::Republish(Pick::Newest, Publication::Newer))
                | Restarts(A, Restart::Outage)
        )
    })
    .reaches("outdated_chunk_kept", &[LAST_COPY_KEPT, UPLOADS_NOT_EVICTED])
}

fn batches() -> Preset {
    Preset::new(
        "pullsync/batches",
        "Checks the current core with chunks whose stamps a peer rejects, until these or its accepted batches change.",
        &[("events", 2), ("preemptions", 0)],
    )
    .full(&[("events", 3)])
    .after(
        "a starts with a chunk that has stamps of two batches, and with two chunks whose stamps b has rejected",
        |script| {
            script.take(At(A, Call::UploadPaidTwice));
            script.take(At(A, Call::UploadForeign));
            script.settle();
        },
    )
    .only(
        "each call gives a chunk another stamp, another payload or its first version again, and only b restarts, to \
        accept other batches",
        |_, action| {
            matches!(
                action,
                At(_, Call::Restamp(_) | Call::Republish(..) | Call::Revert(_))
                    | Restarts(B, Restart::AcceptBatch | Restart::SwapBatch)
            )
        },
    )
    .reaches("chunks_pulled", &[ONLY_VALID_STORED, EVENTUAL_REPLICATION])
}

fn damage() -> Preset {
    Preset::new(
        "pullsync/damage",
        "Checks the current core with a server that offers records which it cannot deliver intact.",
        &[
            ("chunks", 40),
            ("events", 2),
            ("max_page", 9),
            ("preemptions", 0),
        ],
    )
    .full(&[("events", 3)])
    .after("a starts with 20 chunks", |script| {
        script.take(At(A, Call::Upload(20)))
    })
    .only(
        "only a has invalid or damaged chunks, receives uploads, evicts or loses its store",
        |_, action| match action {
            At(A, Call::Upload(4) | Call::PutLatest(Mode::Upload) | Call::Evict)
            | Restarts(A, Restart::LoseStore) => true,
            At(A, _) => action.kind() == "bad_record",
            _ => false,
        },
    )
    .reaches(
        "bad_page_bisected",
        &[EVENTUAL_REPLICATION, ONLY_VALID_STORED, EXCHANGES_END],
    )
    .reaches("sealed_around_gap", &[INTERVALS_NORMAL])
}

fn cancels() -> Preset {
    Preset::new(
        "pullsync/cancels",
        "Checks the current core with a server that gets invalid, repeated and early requests and cancels.",
        &[("events", 2), ("preemptions", 0), ("replicas", 3)],
    )
    .full(&[("events", 3)])
    .after(
        "a starts with four chunks, and has served its peers, but has yet to learn which process c is",
        |script| {
            let third = third(script);
            fill(script);
            script.take(Action::Dial(third, A));
            script.take(Action::Settle(A, third));
            if third != B {
                script.take(Action::Connect(A, B));
                script.take(Action::Settle(A, B));
            }
        },
    )
    .only(
        "only a receives uploads, evicts or shuts down, and the other faults are unusual or invalid requests, \
        timeouts and a broken connection of a and c",
        |_, action| {
            matches!(
                action,
                At(A, Call::Upload(1 | 4) | Call::Evict | Call::Close)
                    | Action::Request(..)
                    | Action::Expire(_)
                    | Action::Disconnect(A, C)
            )
        },
    )
    .reaches("cancel_overtook", &[ANSWERS_REQUESTS, REGISTRY_EXACT, STREAMS_END])
}

fn store_errors() -> Preset {
    Preset::new(
        "pullsync/store_errors",
        "Checks the current core while reads and writes of a store fail, or crash their node.",
        &[("events", 2), ("preemptions", 0), ("store_errors", 1)],
    )
    .full(&[("events", 3)])
    .after(SYNCED, sync)
    .only(
        "only one failure of a store is pending at a time, and only then can a receive uploads or restart, and b \
        remove chunks or change its depth",
        |cluster, action| match action {
            Action::Inject(_) => cluster.faults.is_empty(),
            At(A, Call::Upload(4) | Call::Republish(Pick::Newest, Publication::Newer))
            | At(B, Call::Evict | Call::Delete(Pick::Newest) | Call::Depth(0 | 2))
            | Restarts(A, Restart::Clean | Restart::Kill | Restart::Rebuild) => !cluster.faults.is_empty(),
            _ => false,
        },
    )
    .reaches("crashed_between_writes", &[WRITES_IN_ORDER, CHUNKS_SURVIVE])
}

fn stores() -> Preset {
    Preset::new(
        "pullsync/stores",
        "Checks the current core while a server's store is lost, or restored from a backup, and filled again.",
        &[("chunks", 20), ("events", 3), ("preemptions", 0)],
    )
    .full(&[("events", 4)])
    .after(
        "all nodes start with five chunks that were uploaded to a, whose backup has only the first four",
        |script| {
            fill(script);
            script.take(Restarts(A, Restart::Backup));
            script.take(At(A, Call::Upload(1)));
            script.settle();
        },
    )
    .only(
        "only a receives uploads, is backed up, restarts, or has its store replaced",
        |_, action| {
            matches!(
                action,
                At(A, Call::Upload(4) | Call::Mistake)
                    | Restarts(A, Restart::Clean | Restart::Restore | Restart::LoseStore)
            )
        },
    )
    .reaches("several_bins_reset", &[SEALED_IMPLIES_PRESENT, EVENTUAL_REPLICATION])
    .variant(SNAPSHOT_TRUSTED, &[])
}

fn reconnects() -> Preset {
    Preset::new(
        "pullsync/reconnects",
        "Checks the current core while a peer connects again before the loss of its old connection is noticed.",
        &[("connections", 2), ("events", 2), ("preemptions", 0)],
    )
    .full(&[("events", 3)])
    .after(SYNCED, sync)
    .only(
        "only a receives uploads or restarts, and the connection can break",
        |_, action| {
            use Restart::*;
            matches!(
                action,
                At(A, Call::Upload(4))
                    | Restarts(A, Clean | PowerLoss | Often | LoseStore | Rebuild)
                    | Action::Disconnect(..)
            )
        },
    )
    .reaches("several_bins_reset", &[CHUNKS_SURVIVE, MATCHES_STORE])
}

fn rebuilds() -> Preset {
    Preset::new(
        "pullsync/rebuilds",
        "Checks the current core while damaged stores are rebuilt and repaired, even several times.",
        &[("events", 3), ("preemptions", 0)],
    )
    .full(&[("events", 4)])
    .after(
        "a and b start synced after uploads to both, some with two stamps or a rejected one, and a now pulls only the \
        bins from 2",
        |script| {
            script.take(At(A, Call::UploadPaidTwice));
            script.take(At(B, Call::UploadPaidTwice));
            script.take(At(A, Call::Upload(2)));
            script.take(At(B, Call::UploadForeign));
            script.settle();
            // Only a repair can now bring back the chunks of bin 1.
            script.take(At(A, Call::Depth(2)));
            script.settle();
        },
    )
    .only(
        "the only faults are rebuilds of damaged stores, only a deletes or evicts, and only b receives a chunk again",
        |_, action| {
            matches!(
                action,
                At(A, Call::Delete(Pick::Oldest) | Call::DeleteLost | Call::Evict)
                    | At(B, Call::Restamp(Pick::Oldest))
                    | Restarts(A, Restart::Salvage(_) | Restart::AcceptLoss)
                    | Restarts(_, Restart::Rebuild)
            )
        },
    )
    .reaches(
        "repair_ended",
        &[REPAIR_RESTORES, CHUNKS_SURVIVE, UPLOADS_NOT_EVICTED],
    )
}

fn repairs() -> Preset {
    Preset::new(
        "pullsync/repairs",
        "Checks the current core with one fault at any point of a repair.",
        &[("faults", 1), ("preemptions", 1)],
    )
    .full(&[("faults", 2)])
    .after(
        "a has just lost two chunks that b holds, and also the address of one of them, and both nodes pull only bin 3",
        |script| {
            script.take(At(A, Call::Upload(5)));
            script.settle();
            set_depth(script, 3);
            script.take(Restarts(A, Restart::Salvage(Loss::OldestChunkAndPlaces)));
            script.take(Restarts(A, Restart::Salvage(Loss::NewestChunkAndEntry)));
        },
    )
    .only(
        "each call uploads one chunk, only a shuts down or crashes, and no store is replaced",
        |_, action| match action {
            At(_, Call::Upload(1)) | At(A, Call::Close) | Restarts(A, Restart::PowerLoss) => true,
            At(..) | Restarts(..) | Action::Request(..) => false,
            Action::Inject(fault) => fault.after == 0,
            _ => true,
        },
    )
    .reaches("repair_ended", &[REPAIR_RESTORES])
}

fn clones() -> Preset {
    Preset::new(
        "pullsync/clones",
        "Checks the current core while b connects to a and to a clone of a, which give the same IDs to different chunks.",
        &[("chunks", 12), ("clones", 1), ("events", 1), ("preemptions", 1)],
    )
    .full(&[("events", 2)])
    .after(
        "a and its clone start with different chunks, and all nodes pull only the bins from 2",
        |script| {
            set_depth(script, 2);
            fill(script);
            script.take(At(third(script), Call::Upload(8)));
        },
    )
    .only("the only calls and faults are uploads, broken connections, crashes of a, and short epochs of c", |_, action| {
        matches!(action, At(A | C, Call::Upload(1)) | Action::Disconnect(..) | Restarts(A, Restart::Kill))
            || *action == Action::Forge(C, B, Forgery::ShortEpochs)
    })
    .reaches("alias_pulled", &[NAMES_IDENTIFY_PROCESSES, SEALED_IMPLIES_PRESENT, EVENTUAL_REPLICATION])
}

fn neighbours() -> Preset {
    Preset::new(
        "pullsync/neighbours",
        "Checks the current core while c pulls the same chunks from two peers, of which one may stall or be cut off.",
        &[("calls", 2), ("chunks", 12), ("faults", 1), ("preemptions", 0), ("replicas", 3)],
    )
    .full(&[("faults", 2)])
    .after(SYNCED, sync)
    .only(
        "only a and b receive uploads, only c evicts, and the only faults are that a peer stops delivering chunks to \
        c, and a partition of a and c",
        |_, action| {
            matches!(
                action,
                At(A, Call::Upload(1 | 4) | Call::Republish(Pick::Newest, Publication::Newer))
                    | At(B, Call::Upload(4)) | At(C, Call::Evict)
                    | Action::Stall(_, C)
                    | Action::Partition(A, C)
            )
        },
    )
    .reaches("page_postponed", &[SLOW_PEER_ISOLATED])
    .reaches("deferred_then_fetched", &[FETCHED_FROM_ONE_PEER, EVENTUAL_REPLICATION])
}

fn deferrals() -> Preset {
    Preset::new(
        "pullsync/deferrals",
        "Checks the current core with one event at any point while c waits for a stalled peer's chunks, which b \
        offers too.",
        &[("events", 1), ("preemptions", 1), ("replicas", 3)],
    )
    .full(&[("events", 2)])
    .after(
        "three connected nodes pull only the bins from 2, and a has just received eight chunks, but delivers none to c",
        |script| {
            set_depth(script, 2);
            script.settle();
            script.take(Action::Stall(A, third(script)));
            script.take(At(A, Call::Upload(8)));
        },
    )
    .only(
        "the only calls and faults are calls at c, deletions at b, timeouts at c, faults of the connections to c, and a \
        failed read of a set",
        |_, action| {
            matches!(
                action,
                Action::Inject(Fault { operation: Operation::ReadSet, after: 0, .. })
                    | Action::Trickle(A, C)
                    | At(C, Call::Evict | Call::Close | Call::Depth(3) | Call::PutLatest(Mode::Upload))
                    | At(B, Call::Delete(Pick::Newest))
                    | Action::Expire(C)
                    | Action::EarlyRetry(C)
                    | Action::Timeout(B, C, _)
                    | Action::Stall(B, C)
                    | Action::Disconnect(_, C)
            )
        },
    )
    .reaches("deferred_then_fetched", &[FETCHED_FROM_ONE_PEER, SLOW_PEER_ISOLATED])
}

fn queues() -> Preset {
    Preset::new(
        "pullsync/queues",
        "Checks the current core while the offers of two peers wait at c for a third peer, which is slow.",
        &[("events", 2), ("preemptions", 1), ("replicas", 4)],
    )
    .full(&[("events", 3)])
    .after(
        "all nodes pull the bins from 1, a withholds two chunks from c, and c has deferred the others' offers of them",
        |script| {
            let third = third(script);
            set_depth(script, 1);
            script.take(Action::Join(A, third));
            script.settle();
            script.take(Action::Stall(A, third));
            script.take(At(A, Call::Upload(2)));
            // The other nodes sync first, and then the retry brings their offers again.
            for _ in 0..100 {
                let core = script.world().host(third).core();
                let deferred = core.exchanges().filter(|(stream, _)| core.is_deferred(stream));
                let mut steps = Vec::new();
                script.world().protocol(true, &mut steps);
                match steps.first() {
                    Some(&step) if deferred.count() < 2 => script.take(step),
                    _ => break,
                }
            }
        },
    )
    .only(
        "the only faults are that a delivers one chunk or breaks its connection to c, and that b stalls too",
        |_, action| matches!(action, Action::Trickle(A, C) | Action::Disconnect(A, C) | Action::Stall(B, C)),
    )
    .reaches("deferred_then_fetched", &[FETCHED_FROM_ONE_PEER, EXCHANGE_OUTCOME])
}

fn recoveries() -> Preset {
    Preset::new(
        "pullsync/recoveries",
        "Checks the current core while a repair searches one peer twice, and another that it does not wait for.",
        &[("connections", 2), ("disconnects", 1), ("preemptions", 1), ("replicas", 4)],
    )
    .full(&[("preemptions", 2)])
    .after(
        "all nodes pull only bin 3, a has lost a chunk and has searched b, their connection has broken, and the last \
        node, which has a further chunk, is no configured peer of a",
        |script| {
            let last = script.world().nodes().end - 1;
            script.take(At(A, Call::Upload(2)));
            script.settle();
            set_depth(script, 3);
            script.take(At(last, Call::Upload(1)));
            script.take(Restarts(last, Restart::AcceptLoss));
            script.take(Action::Partition(A, last));
            script.take(Action::Join(A, third(script)));
            script.settle();
            script.take(Restarts(A, Restart::Rebuild));
            script.take(Action::Connect(A, B));
            script.take(Action::Settle(A, B));
            script.take(Action::Disconnect(A, B));
            script.take(Action::Join(A, last));
        },
    )
    .reaches("repair_ended", &[REPAIR_RESTORES])
}

fn upgrades() -> Preset {
    Preset::new(
        "pullsync/upgrades",
        "Checks the current core with a peer that sends neither epochs nor fingerprints, as upstream's nodes do.",
        &[("events", 3), ("preemptions", 0)],
    )
    .full(&[("events", 4)])
    .after("all nodes start with four chunks, and a has just restarted without epochs and fingerprints", |script| {
        sync(script);
        script.take(Restarts(A, Restart::Downgrade));
    })
    .only(
        "only a restarts, only b deletes or evicts, and a receives uploads only while it is connected, because b would \
        otherwise miss the loss of its store",
        |cluster, action| match action {
            At(A, Call::Upload(4)) => cluster.link(A, B).is_connected,
            At(B, Call::Delete(Pick::Oldest) | Call::Evict) => true,
            Restarts(A, Restart::Upgrade | Restart::LoseStore) => true,
            _ => false,
        },
    )
    .reaches("several_bins_reset", &[SEALED_IMPLIES_PRESENT])
}

fn tombstones() -> Preset {
    Preset::new(
        "pullsync/tombstones",
        "Checks the current core while b deletes, caches and loses a chunk, of which a gets further versions.",
        &[("events", 3), ("preemptions", 0)],
    )
    .full(&[("events", 4)])
    .after("all nodes start with the one chunk that was uploaded to a", |script| {
        script.take(At(A, Call::Upload(1)));
        script.settle();
    })
    .only("each call concerns that chunk, and only b caches, evicts or is rebuilt", |_, action| {
        matches!(
            action,
            At(_, Call::Republish(Pick::Newest, Publication::Newer) | Call::Delete(Pick::Newest))
                | At(A, Call::Republish(_, Publication::Tied) | Call::Restamp(Pick::Newest) | Call::Revert(_))
                | At(B, Call::PutLatest(Mode::Cache) | Call::Evict)
                | Restarts(B, Restart::Salvage(Loss::NewestEntry))
        )
    })
    .reaches("deleted_chunk_offered", &[DELETED_STAYS_DELETED])
}

fn mishaps() -> Preset {
    Preset::new(
        "pullsync/mishaps",
        "Checks the current core while its store fails just as an exchange breaks or gets a forged reply.",
        &[("faults", 1), ("preemptions", 1), ("store_errors", 1)],
    )
    .full(&[("faults", 2)])
    .after("the nodes start connected and pull only the bins from 2, and a has just received eight chunks", |script| {
        set_depth(script, 2);
        script.settle();
        script.take(At(A, Call::Upload(8)));
    })
    .only(
        "a store fails only to read sets or stamps or to write chunks, and the other faults concern the messages from \
        a to b",
        |cluster, action| match action {
            Action::Inject(fault) => {
                use Operation::*;
                cluster.faults.is_empty() && matches!((fault.operation, fault.after), (Put | ReadSet, 0) | (Get, 1))
            }
            // The other order of the two faults leads to the same states.
            Action::Forge(A, B, _) | Action::Timeout(A, B, _) | Action::Disconnect(..) => !cluster.faults.is_empty(),
            _ => false,
        },
    )
    .reaches("partial_page_stored", &[EXCHANGE_OUTCOME])
}
