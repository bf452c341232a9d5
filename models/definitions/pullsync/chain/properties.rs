//! Properties of pullsync on a chain (spec 10).

use concord_systems::map::FlatSet;
use concord_systems::pullsync::puller::{Worker, WorkerState};
use concord_systems::pullsync::store::Failing;
use concord_systems::pullsync::{Disk, IntervalSet};

use crate::assumptions::{no_backup, no_cut_link, no_death, no_disk_loss};
use crate::checker::{Fairness, Stated};
use crate::cluster::{self, letter};
use crate::predicates::{fairness_if, machines, workload};
use crate::pullsync::display::ranges;
use crate::violation::{always, always_eventually, braced, holds, unbroken};

use super::Forgery;
use super::history::{is_indexed, runs, set_of, worker};
use super::protocol::{BIN, Call, Chain, FOREIGN, Member, Tick};
use super::{Ids, display, text};

/// The cluster model of a chain of pullsync nodes.
pub(super) type Cluster = cluster::Cluster<Chain>;
type Claim = crate::checker::Claim<Cluster>;
pub(super) type GlobalState = cluster::State<Chain>;

/// The fairness of the liveness properties: messages arrive, nodes restart, timers fire, and failed workers retry.
const FAIR: Fairness = Fairness {
    weak: &["start", "heal", "deliver", "retry", "idle"],
    strong: &[],
};

/// The witness of every property that declares no other.
const DEFAULT_WITNESS: &str = "replicated_everywhere";

/// Returns the properties that apply, and the witnesses that the chain's bounds can reach.
pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let named = named_properties(cluster).into_iter();
    let mut properties = Vec::from_iter(named.map(Stated::named_in_spec));
    properties.extend(unnamed_invariants());
    properties.retain(|property| applies(cluster, property.claim.name));
    for property in &mut properties {
        property
            .witness
            .take_if(|witness| *witness == "sealed_out_of_order" && !seals_out_of_order(cluster));
        property.witness.get_or_insert(DEFAULT_WITNESS);
    }
    properties.extend(witnesses(cluster));
    properties
}

/// Returns whether the chain's workload meets the premise of a property.
fn applies(cluster: &Cluster, property: &str) -> bool {
    match property {
        _ if cluster.protocol.claimed.contains(&property) => true,
        // A stream that fails to open may be that of a cancel, which is then lost.
        "cancel_ends_server" => !workload(cluster).any(|call| matches!(call, Call::Unreachable)),
        "chain_replication" => cluster.protocol.held.iter().any(|(node, ..)| *node == 0),
        _ => true,
    }
}

/// Returns whether a live worker can overtake a historical one. Only the chains about replication upload the chunk
/// that this takes. Timers wait for all messages, so the live page must fill up, or a failure must hold up the other
/// worker.
fn seals_out_of_order(cluster: &Cluster) -> bool {
    let uploads = workload(cluster).filter(|call| matches!(call, Call::Put(..)));
    let fills_page = uploads.count() >= cluster.protocol.settings[0].max_page;
    let has_failure = cluster.bounds.faults.damages > 0
        || workload(cluster).any(|call| matches!(call, Call::Expire(_) | Call::Refuse(_)));
    cluster.protocol.claimed.contains(&"eventual_replication") && (fills_page || has_failure)
}

/// Returns the properties that the specification names.
fn named_properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    let stores_survive = if cluster.protocol.epochs {
        no_backup
    } else {
        no_disk_loss
    };
    vec![
        always!("sealed_implies_present", sealed_implies_present).stated(
            "If a puller has sealed (recorded as synced) a bin ID that the server had when it \
             made the offer, that chunk is in the puller's index, unless its stamp was \
             rejected or the puller deleted it.",
        ),
        unbroken!(topmost_backed).stated(
            "An offer's highest bin ID (topmost) is within the requested range, and the offer \
             lists every chunk that the server has in that range up to this ID.",
        ),
        always!("topmost_never_max", topmost_never_max)
            .stated("The maximum bin ID, 2^64 - 1, is never sealed (recorded as synced)."),
        unbroken!(failed_exchange_seals_nothing).stated(
            "A failed exchange leaves the interval set unchanged. An exchange that delivers \
             an invalid chunk also leaves the store unchanged.",
        ),
        always!("intervals_normal", intervals_normal)
            .stated(
                "Every interval set has sorted, disjoint and merged ranges, and parsing its text \
                 encoding returns an equal set.",
            )
            .witness("sealed_out_of_order"),
        unbroken!(intervals_grow)
            .stated("Sealing a range never removes a bin ID from an interval set.")
            .witness("sealed_out_of_order"),
        always!("no_lost_seal", no_lost_seal)
            .stated(
                "A bin ID that the historical or the live worker sealed stays sealed, in any \
                 order of their updates, until the interval set is reset or the store is lost.",
            )
            .witness("sealed_out_of_order"),
        unbroken!(stored_once).stated("No chunk appears twice in the pull index."),
        unbroken!(fetched_once).stated(
            "No exchange requests a chunk twice, or a chunk that is already in the puller's \
             index.",
        ),
        unbroken!(wanted_subset_offered)
            .stated("A want message selects only offered hashes, and never the all-zero hash."),
        unbroken!(deliveries_subset_wanted)
            .stated("An exchange stores only chunks that the puller requested."),
        unbroken!(only_valid_stored).stated(
            "Every chunk that an exchange stores has valid content and a verifiable stamp.",
        ),
        unbroken!(page_limit).stated(
            "An offer has at most one page of hashes, in ascending order of bin ID and \
             without duplicates.",
        ),
        unbroken!(cursors_monotone).stated(
            "A bin's cursor never decreases unless the store is lost, and never exceeds the \
             highest assigned bin ID.",
        ),
        unbroken!(binid_monotone)
            .stated("Bin IDs are assigned consecutively, and are not reused after a deletion."),
        unbroken!(cancel_scoped)
            .stated("A cancel message ends only the handlers that serve its sender.")
            .witness("handler_waits"),
        always!("registry_exact", registry_exact)
            .stated(
                "The server's registry contains a peer and request ID exactly while a handler \
                 runs for them.",
            )
            .witness("handler_waits"),
        always_eventually!("cancel_ends_server", not_orphaned, fairness)
            .stated(
                "If a puller abandons an exchange, the server's handler eventually ends, even if \
                 the cancel arrives before the request. Assumes that no cancel is lost, that every \
                 stopped node restarts, and that no link stays cut.",
            )
            .assumes(no_death())
            .assumes(no_cut_link())
            .witness("handler_waits"),
        unbroken!(no_leaked_handler)
            .stated("A cancel, a disconnect or a shutdown ends every affected request handler.")
            .witness("handler_waits"),
        always_eventually!("hist_terminates", hist_rests, fairness)
            .stated(
                "Every running historical worker eventually stops. Assumes that every stopped node \
                 restarts, and that no link stays cut.",
            )
            .assumes(no_death())
            .assumes(no_cut_link()),
        always_eventually!("eventual_replication", replicated, fairness)
            .stated(eventual_replication_statement(cluster.protocol.epochs))
            .assumes(no_death())
            .assumes(no_cut_link())
            .assumes(stores_survive()),
        always_eventually!("chain_replication", chained, fairness)
            .stated(
                "Every chunk with a verifiable stamp at the first node eventually reaches the \
             last node. Has the assumptions of `eventual_replication`, and assumes that only the \
             first node deletes chunks.",
            )
            .assumes(no_death())
            .assumes(no_cut_link())
            .assumes(stores_survive()),
    ]
}

/// Returns the invariants that the specification implies but does not name.
fn unnamed_invariants() -> Vec<Stated<Cluster>> {
    vec![
        unbroken!(requests_missing_only)
            .stated("No request includes a bin ID that the puller has already sealed (spec 9.3).")
            .witness("sealed_out_of_order"),
        unbroken!(requests_checked).stated(
            "The server refuses a request for a nonexistent bin or an inverted range (spec \
             3.1).",
        ),
        unbroken!(cancels_own_failures).stated(
            "A puller sends a cancel only for a failed exchange whose request ID it has sent \
             (spec 7).",
        ),
        unbroken!(delivers_the_rest).stated(
            "The server delivers every wanted chunk that it still has, even if others were \
             deleted since the offer (spec 8.1).",
        ),
        unbroken!(cursors_asked_anew).stated(
            "When a dropped peer becomes a neighbour again, the puller fetches its cursors \
             again (spec 9.1).",
        ),
        always!("never_halts", |_, state| {
            state.machines().all(|(node, member)| {
                holds!(
                    !member.core.node().halted(),
                    "{} halted, with pull index {} and sealed numbers {}",
                    letter(node as u8),
                    display::index(member.core.disk()),
                    display::sealed(member.core.disk())
                )
            })
        })
        .stated("No call or message of the workload halts a node."),
    ]
}

fn eventual_replication_statement(has_epochs: bool) -> &'static str {
    macro_rules! statement {
        ($stores:literal) => {
            concat!(
                "Every node eventually has every chunk with a verifiable stamp from the node it \
                 pulls from, except those that it deleted, and seals (records as synced) all bin \
                 IDs up to that node's newest. Assumes that both stay neighbours, restart after a \
                 crash and are not shut down, that no link stays cut, that no offer omits a chunk, \
                 and that ",
                $stores
            )
        };
    }
    match has_epochs {
        true => statement!("a lost store is restored with only its initial chunks."),
        false => statement!("no store is lost, because these stores keep no epochs."),
    }
}

fn witnesses(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let (chain, bounds) = (&cluster.protocol, &cluster.bounds);
    let calls = |wanted: fn(&Call) -> bool| workload(cluster).any(wanted);
    let expires = calls(|call| matches!(call, Call::Expire(_)));
    let deletes = calls(|call| matches!(call, Call::Delete(_)));
    let cuts = bounds.faults.damages > 0 && chain.forgeries.contains(&Forgery::Cut);
    let forges = chain.forgeries.iter().any(|kind| *kind != Forgery::Cut);
    let has_pages = chain.settings[0].max_page > 1;
    vec![
        Claim::sometimes("replicated_everywhere", converged)
        .stated("The chain is quiescent, and every chunk is replicated to all later nodes."),
        Claim::sometimes("handler_waits", |_, state| {
            machines(state).any(|member| {
                let server = member.core.node().server();
                server.handlers().any(|(stream, _)| runs(server, stream))
            })
        })
        .stated("A server has a running request handler."),
        Claim::sometimes("sealed_out_of_order", |_, state| {
            sets(state).any(|set| set.next(Some(set.last().max(1))).start < Some(set.last()))
        })
        .stated("An interval set has a gap below the range that the live worker sealed.")
        .when(seals_out_of_order(cluster)),
        Claim::sometimes("converged_after_cut", |cluster, state| {
            state.left().damages < cluster.bounds.faults.damages && converged(cluster, state)
        })
        .stated("Replication completed after a stream was cut.")
        .when(cuts),
        Claim::sometimes("partial_batch_unsealed", |_, state| {
            state.ghost().happened.partial
        })
        .stated("An exchange was cut after its first chunks were stored, and it sealed nothing.")
        .when(cuts && has_pages),
        Claim::sometimes("converged_after_cancel", |cluster, state| {
            state.ghost().happened.canceled && converged(cluster, state)
        })
        .stated("Replication completed after a cancel ended a request handler.")
        .when(expires),
        Claim::sometimes("cancel_overtook", |_, state| {
            state.ghost().happened.overtook
        })
        .stated("A cancel arrived before its request, and ended the request on arrival.")
        .when(expires),
        Claim::sometimes("converged_after_lost_cancel", |cluster, state| {
            state.left().losses == 0 && converged(cluster, state)
        })
        .stated("Replication completed after a cancel was lost.")
        .when(bounds.faults.losses > 0),
        Claim::sometimes("converged_after_deletion", |cluster, state| {
            has_deleted(&state.ghost().deleted) && converged(cluster, state)
        })
        .stated("Replication of the remaining chunks completed after a server deleted a chunk.")
        .when(deletes),
        Claim::sometimes("chunk_vanished_since_offer", |_, state| {
            state.ghost().happened.vanished
        })
        .stated("A wanted chunk was deleted after it was offered, and the other chunks were \
            delivered.")
        .when(deletes && has_pages),
        Claim::sometimes("converged_after_restart", |cluster, state| {
            state.left().crashes < cluster.bounds.faults.crashes && converged(cluster, state)
        })
        .stated("Replication completed after a node crashed and restarted.")
        .when(bounds.faults.crashes > 0),
        Claim::sometimes("converged_after_loss", |cluster, state| {
            state.left().data_losses < cluster.bounds.faults.data_losses
                && cluster.clients_done(state)
                && converged(cluster, state)
        })
        .stated("Replication completed after a node's store was lost or restored from an older \
            copy.")
        .when(bounds.faults.data_losses > 0),
        Claim::sometimes("converged_after_restamping", |cluster, state| {
            !state.ghost().restamped.is_empty() && converged(cluster, state)
        })
        .stated("Replication completed after a chunk was uploaded again with a verifiable stamp.")
        .when(calls(Call::restamps)),
        Claim::sometimes("converged_after_refused_put", |cluster, state| {
            state.ghost().happened.full && converged(cluster, state)
        })
        .stated("Replication completed after a node failed to store delivered chunks.")
        .when(calls(|call| matches!(call, Call::Refuse(Failing::Put)))),
        Claim::sometimes("converged_after_return", converged_after_calls)
            .stated("Replication completed after a peer left the neighbourhood and returned.")
            .when(calls(|call| matches!(call, Call::Return))),
        Claim::sometimes("offer_refused", |_, state| state.ghost().happened.refused)
            .stated("A puller refused an invalid offer.")
            .when(forges),
        Claim::sometimes("absurd_request", |_, state| state.ghost().happened.absurd)
            .stated("A server received a request for a nonexistent bin or an inverted range.")
            .when(calls(|call| {
                matches!(call, Call::Ask { bin, from, until, .. } if *bin != i32::from(BIN) || from > until)
            })),
        Claim::sometimes("page_with_rejected_chunk", |_, state| {
            state.ghost().happened.rejected
        })
        .stated("A range was sealed although one of its chunks was rejected for its stamp.")
        .when(chain.held.iter().any(|(_, _, chunk)| !chunk.stamp)),
    ]
}

/// Returns whether any of these nodes has deleted a chunk.
fn has_deleted(deleted: &[FlatSet<u8>]) -> bool {
    deleted.iter().any(|chunks| !chunks.is_empty())
}

fn disks(state: &GlobalState) -> impl Iterator<Item = (usize, &Disk<Ids>)> {
    let members = state.machines();
    members.map(|(node, member)| (node, member.core.disk()))
}

fn sealed_implies_present(_: &Cluster, state: &GlobalState) -> bool {
    disks(state).all(|(node, disk)| {
        let set = set_of(disk, node);
        let mut owed = state.ghost().owed[node].iter();
        owed.all(|(number, address)| {
            holds!(
                !set.contains(number) || is_indexed(disk, *address),
                "{} has sealed number {number}, which is chunk {}, but has only {}",
                letter(node as u8),
                text::name(*address),
                display::view(disk)
            )
        })
    })
}

fn sets(state: &GlobalState) -> impl Iterator<Item = &IntervalSet> {
    disks(state).flat_map(|(_, disk)| disk.sets().map(|(_, set)| set))
}

fn topmost_never_max(_: &Cluster, state: &GlobalState) -> bool {
    disks(state).all(|(node, disk)| {
        holds!(
            disk.sets().all(|(_, set)| !set.contains(u64::MAX)),
            "{} has sealed {}, so it will never request another chunk",
            letter(node as u8),
            display::sealed(disk)
        )
    })
}

fn intervals_normal(_: &Cluster, state: &GlobalState) -> bool {
    sets(state).all(|set| {
        let read = IntervalSet::decode(set.encode().as_bytes());
        holds!(
            set.is_canonical() && read.is_ok_and(|read| read == *set),
            "the sealed ranges {} are not sorted, disjoint and merged",
            ranges(set.ranges())
        )
    })
}

fn no_lost_seal(_: &Cluster, state: &GlobalState) -> bool {
    disks(state).all(|(node, disk)| {
        let set = set_of(disk, node);
        let sealed = &state.ghost().sealed[node];
        holds!(
            sealed.keys().all(|number| set.contains(number)),
            "{} sealed {}, but its interval set is now {}",
            letter(node as u8),
            braced(sealed.keys()),
            display::sealed(disk)
        )
    })
}

fn registry_exact(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, member)| {
        let server = member.core.node().server();
        let owned = server.registered().all(|(key, stream)| {
            runs(server, stream)
                && server
                    .handler(stream)
                    .is_some_and(|handler| (handler.peer, handler.ruid) == *key)
        });
        let mut handlers = server.handlers();
        let is_exact = owned
            && handlers.all(|(stream, handler)| {
                let key = (handler.peer, handler.ruid);
                let mut entries = server.registered();
                !runs(server, stream)
                    || entries.any(|(entry, owner)| *entry == key && owner == stream)
            });
        holds!(
            is_exact,
            "{} has the registry {}, but the handlers {}",
            letter(node as u8),
            display::registry(server),
            braced(server.handlers().map(display::handler))
        )
    })
}

/// Returns whether a handler serves an exchange that its puller has given up, although no cancel was lost.
fn orphaned(cluster: &Cluster, state: &GlobalState) -> bool {
    if state.left().losses < cluster.bounds.faults.losses {
        return false;
    }
    state.machines().any(|(node, member)| {
        let server = member.core.node().server();
        server.handlers().any(|(stream, handler)| {
            let puller = state.machine(usize::from(handler.peer));
            let given_up = puller.is_none_or(|puller| {
                let mut exchanges = puller.core.node().exchanges();
                exchanges.all(|(own, _)| own != stream)
            });
            let is_orphan = runs(server, stream) && stream.1 & FOREIGN == 0 && given_up;
            !holds!(
                !is_orphan,
                "{} gave up its exchange, but the handler at {} still runs: {}",
                letter(handler.peer),
                letter(node as u8),
                display::handler((stream, handler))
            )
        })
    })
}

fn not_orphaned(cluster: &Cluster, state: &GlobalState) -> bool {
    !orphaned(cluster, state)
}

fn hist_rests(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, member)| {
        holds!(
            worker(member, Worker::Hist) != Some(WorkerState::Running),
            "the hist worker of {} does not finish ({}); it has sealed {}",
            letter(node as u8),
            display::activity(member, Worker::Hist).unwrap_or_default(),
            display::sealed(member.core.disk())
        )
    })
}

/// Returns each puller with its server, if they are neighbours and neither is closed. Returns `None` while a node is
/// stopped.
fn pairs(state: &GlobalState) -> Option<Vec<(usize, &Member, &Member)>> {
    let running = |node: usize| {
        let member = state.machine(node);
        holds!(member.is_some(), "{} has not restarted", letter(node as u8));
        member
    };
    let mut pairs = Vec::new();
    for node in 1..state.hosts.len() {
        let (puller, server) = (running(node)?, running(node - 1)?);
        let open = [puller, server]
            .iter()
            .all(|member| !member.core.node().server().is_closed());
        if open && puller.listed {
            pairs.push((node, puller, server));
        }
    }
    Some(pairs)
}

fn replicated(_: &Cluster, state: &GlobalState) -> bool {
    let Some(pairs) = pairs(state) else {
        return false;
    };
    pairs.into_iter().all(|(node, puller, server)| {
        let set = set_of(puller.core.disk(), node);
        // A live request waits for the next upload, so it does not seal deleted numbers at the top.
        let entries = server.core.disk().entries(BIN);
        let newest = entries.last().map_or(0, |(number, _)| number);
        let covered = (1..=newest).all(|number| set.contains(&number));
        holds_all(state, node, puller, server)
            && holds!(
                covered,
                "{} has the pull index {}, but {} has sealed only the bin IDs {}",
                letter(node as u8 - 1),
                display::index(server.core.disk()),
                letter(node as u8),
                display::sealed(puller.core.disk())
            )
    })
}

/// Returns whether the puller has every chunk of the server that has a verifiable stamp, except those that it deleted.
fn holds_all(state: &GlobalState, node: usize, puller: &Member, server: &Member) -> bool {
    server.core.disk().entries(BIN).all(|(_, address)| {
        let is_settled = !state.ghost().is_admissible(address)
            || state.ghost().deleted[node].contains(&address)
            || is_indexed(puller.core.disk(), address);
        holds!(
            is_settled,
            "{} has {}, but {} lacks {}: it has {} and has sealed {}",
            letter(*server.core.disk().overlay()),
            display::index(server.core.disk()),
            letter(node as u8),
            text::name(address),
            display::view(puller.core.disk()),
            display::sealed(puller.core.disk())
        )
    })
}

fn chained(_: &Cluster, state: &GlobalState) -> bool {
    let Some(pairs) = pairs(state) else {
        return false;
    };
    let last = state.hosts.len() - 1;
    // Nothing is required of a chain with a disconnected link.
    if pairs.len() < last || has_deleted(&state.ghost().deleted[1..]) {
        return true;
    }
    let (_, _, first) = pairs[0];
    let (node, puller, _) = pairs[pairs.len() - 1];
    holds_all(state, node, puller, first)
}

/// Returns whether nothing is in flight and all nodes run and are idle.
fn at_rest(cluster: &Cluster, state: &GlobalState) -> bool {
    use crate::cluster::Protocol as _;
    cluster.all_running(state)
        && cluster.nothing_in_flight(state)
        && machines(state).all(|member| {
            let ticks = cluster.protocol.ticks(member);
            ticks.iter().all(|tick| *tick == Tick::Retry) && !member.core.node().has_retries()
        })
}

fn converged(cluster: &Cluster, state: &GlobalState) -> bool {
    at_rest(cluster, state) && replicated(cluster, state) && chained(cluster, state)
}

fn converged_after_calls(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.clients_done(state) && converged(cluster, state)
}
