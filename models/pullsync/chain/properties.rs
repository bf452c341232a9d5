//! Properties of pullsync on a chain (spec 10).

use concord_systems::pullsync::store::Failing;
use concord_systems::pullsync::{Disk, IntervalSet, Worker, WorkerState};

use crate::checker::{Fairness, Stated};
use crate::cluster::{self, letter};
use crate::predicates::machines;
use crate::pullsync::display::ranges;
use crate::violation::{braced, cause, holds};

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
    weak: &["start", "deliver", "retry", "idle"],
    strong: &[],
};

/// Expands to the invariant that the history's flag of this name is never set.
macro_rules! unbroken {
    ($name:ident) => {
        Claim::always(stringify!($name), |_, state| !state.ghost().broken.$name)
    };
}

/// Returns the properties that the chain's variants violate, and the witnesses that its bounds can reach.
pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let mut properties = promises(cluster);
    let claimed = &cluster.protocol.claimed;
    properties.retain(|property| claimed.contains(&property.claim.name));
    properties.extend(witnesses(cluster));
    properties
}

fn promises(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = match cluster.protocol.fair {
        true => FAIR,
        false => Fairness::default(),
    };
    vec![
        Claim::always("sealed_implies_present", sealed_implies_present)
            .stated(
                "Every sealed number whose entry stood on the server when the page was collected \
                 is that of a chunk that the puller has in its pull index, unless its stamp was \
                 rejected or the puller deleted it.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("sealed_implies_present")),
        unbroken!(topmost_backed)
            .stated(
                "Every reported topmost lies in the range that was asked for, and every surviving \
                 entry up to it is in the offer.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("topmost_backed")),
        Claim::always("topmost_never_max", topmost_never_max)
            .stated("The largest number is never sealed.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("topmost_never_max")),
        unbroken!(failed_exchange_seals_nothing)
            .stated(
                "An exchange that fails leaves the interval set as it was, and a fatal one the \
                 store, too.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("failed_exchange_seals_nothing")),
        Claim::always("intervals_normal", intervals_normal)
            .stated(
                "Every interval set is in canonical form, and parsing its text form gives it back.",
            )
            .named_in_spec()
            .witness("sealed_out_of_order")
            .explains_path(cause!("intervals_normal")),
        unbroken!(intervals_grow)
            .stated("No seal takes a number out of a set.")
            .named_in_spec()
            .witness("sealed_out_of_order")
            .explains_path(cause!("intervals_grow")),
        Claim::always("no_lost_seal", no_lost_seal)
            .stated(
                "A number that hist or live sealed stays sealed, in whatever order they seal, \
                 until the set is reset or the store is lost.",
            )
            .named_in_spec()
            .witness("sealed_out_of_order")
            .explains_path(cause!("no_lost_seal")),
        unbroken!(stored_once)
            .stated("No address stands in the pull index twice.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("stored_once")),
        unbroken!(fetched_once)
            .stated("No exchange asks for a chunk twice, or for one that is in the pull index.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("fetched_once")),
        unbroken!(wanted_subset_offered)
            .stated("Bits of a want are set for offered hashes only, none of them zero.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("wanted_subset_offered")),
        unbroken!(deliveries_subset_wanted)
            .stated("What an exchange stores was wanted.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("deliveries_subset_wanted")),
        unbroken!(only_valid_stored)
            .stated(
                "Everything stored by an exchange has valid content and a stamp that is \
                 verifiable.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("only_valid_stored")),
        unbroken!(page_limit)
            .stated(
                "An offer has no more hashes than the page limit, in ascending order of their \
                 numbers, without repetition.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("page_limit")),
        unbroken!(cursors_monotone)
            .stated(
                "No cursor decreases during the life of a store, and each number up to it was \
                 assigned.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("cursors_monotone")),
        unbroken!(binid_monotone)
            .stated("Numbers of a bin are assigned one after the other, also across deletions.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("binid_monotone")),
        unbroken!(cancel_scoped)
            .stated("A cancel ends handlers of its sender only.")
            .named_in_spec()
            .witness("handler_waits")
            .explains_path(cause!("cancel_scoped")),
        Claim::always("registry_exact", registry_exact)
            .stated("A key is registered exactly while a running handler owns it.")
            .named_in_spec()
            .witness("handler_waits")
            .explains_path(cause!("registry_exact")),
        Claim::leads_to("cancel_ends_server", orphaned, not_orphaned, fairness)
            .stated(
                "A handler whose puller gave up its exchange ends, whichever of registration and \
                 cancel comes first. Assumes that no cancel is lost.",
            )
            .named_in_spec()
            .witness("handler_waits")
            .explains_path(cause!("cancel_ends_server")),
        unbroken!(no_leaked_handler)
            .stated("After a cancel, a disconnect or a close no handler that it concerns runs.")
            .named_in_spec()
            .witness("handler_waits")
            .explains_path(cause!("no_leaked_handler")),
        Claim::leads_to("hist_terminates", hist_runs, hist_rests, fairness)
            .stated("Every hist worker that runs ends.")
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("hist_terminates")),
        Claim::leads_to("eventual_replication", unreplicated, replicated, fairness)
            .stated(eventual_replication_statement(cluster.protocol.epochs))
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("eventual_replication")),
        Claim::leads_to("chain_replication", unchained, chained, fairness)
            .stated(
                "Every admissible chunk that the first node holds reaches the last one. Assumes \
                 that all nodes stay neighbours, restart and are not closed, and that no later \
                 node deletes a chunk.",
            )
            .named_in_spec()
            .witness("replicated_everywhere")
            .explains_path(cause!("chain_replication")),
        unbroken!(requests_missing_only)
            .stated("No request asks for a number that is sealed (9.3).")
            .witness("sealed_out_of_order")
            .explains_path(cause!("requests_missing_only")),
        unbroken!(requests_checked)
            .stated(
                "A request for a bin that does not exist or for an inverted range is refused \
                 (3.1).",
            )
            .witness("replicated_everywhere")
            .explains_path(cause!("requests_checked")),
        unbroken!(cancels_own_failures)
            .stated(
                "A cancel is sent after an exchange that failed and whose ruid was written, and \
                 never otherwise (7).",
            )
            .witness("replicated_everywhere")
            .explains_path(cause!("cancels_own_failures")),
        unbroken!(delivers_the_rest)
            .stated(
                "Wanted chunks that are still held are delivered, though others vanished (8.1).",
            )
            .witness("replicated_everywhere")
            .explains_path(cause!("delivers_the_rest")),
        unbroken!(cursors_asked_anew)
            .stated("A peer that returns is asked for its cursors again (9.1).")
            .witness("replicated_everywhere")
            .explains_path(cause!("cursors_asked_anew")),
        Claim::always("never_halts", |_, state| {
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
        .stated("No call or message of the workload halts a node.")
        .witness("replicated_everywhere")
        .explains_path(cause!("never_halts")),
    ]
}

fn eventual_replication_statement(has_epochs: bool) -> &'static str {
    macro_rules! statement {
        ($stores:literal) => {
            concat!(
                "Every node ends up with every admissible chunk of the node it pulls from, except \
                 those that it deleted, and seals all numbers up to that node's newest entry. Assumes \
                 that both stay neighbours, restart and are not closed, that no offer omits a \
                 chunk, and that ",
                $stores
            )
        };
    }
    match has_epochs {
        true => statement!("a lost store comes back with its initial chunks only."),
        false => statement!("no store is lost, since these stores keep no epochs."),
    }
}

fn witnesses(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let (chain, bounds) = (&cluster.protocol, &cluster.bounds);
    let calls = |wanted: fn(&Call) -> bool| {
        let mut calls = bounds.clients.iter().flat_map(|client| &client.calls);
        calls.any(wanted)
    };
    let expires = calls(|call| matches!(call, Call::Expire(_)));
    let deletes = calls(|call| matches!(call, Call::Delete(_)));
    let cuts = bounds.faults.damages > 0 && chain.forgeries.contains(&Forgery::Cut);
    let forges = chain.forgeries.iter().any(|kind| *kind != Forgery::Cut);
    let has_pages = chain.settings[0].max_page > 1;
    vec![
        Claim::sometimes("replicated_everywhere", converged)
        .stated("Nothing is left to do, and every chunk is everywhere."),
        Claim::sometimes("handler_waits", |_, state| {
            machines(state).any(|member| {
                let server = member.core.node().server();
                server.handlers().any(|(stream, _)| runs(server, stream))
            })
        })
        .stated("A handler runs."),
        Claim::sometimes("sealed_out_of_order", |_, state| {
            sets(state).any(|set| set.next(Some(set.last().max(1))).start < Some(set.last()))
        })
        .stated("An interval set has a gap below what live sealed.")
        .when(chain.claimed.contains(&"eventual_replication")),
        Claim::sometimes("converged_after_cut", |cluster, state| {
            state.left().damages < cluster.bounds.faults.damages && converged(cluster, state)
        })
        .stated("A stream was cut, and all was replicated after it.")
        .when(cuts),
        Claim::sometimes("partial_batch_unsealed", |_, state| {
            state.ghost().happened.partial
        })
        .stated("Of a page that was cut the first chunks were stored, and nothing was sealed.")
        .when(cuts && has_pages),
        Claim::sometimes("converged_after_cancel", |cluster, state| {
            state.ghost().happened.canceled && converged(cluster, state)
        })
        .stated("A cancel ended a handler, and all was replicated after it.")
        .when(expires),
        Claim::sometimes("cancel_overtook", |_, state| {
            state.ghost().happened.overtook
        })
        .stated("A cancel came before the registration of what it cancels, and ended it.")
        .when(expires),
        Claim::sometimes("converged_after_lost_cancel", |cluster, state| {
            state.left().losses == 0 && converged(cluster, state)
        })
        .stated("A cancel got lost, and all was replicated after it.")
        .when(bounds.faults.losses > 0),
        Claim::sometimes("converged_after_deletion", |cluster, state| {
            state
                .ghost()
                .deleted
                .iter()
                .any(|deleted| !deleted.is_empty())
                && converged(cluster, state)
        })
        .stated("A server collected a chunk, and the others were replicated after it.")
        .when(deletes),
        Claim::sometimes("chunk_vanished_since_offer", |_, state| {
            state.ghost().happened.vanished
        })
        .stated("A wanted chunk was collected after it was offered, and the others were delivered.")
        .when(deletes && has_pages),
        Claim::sometimes("converged_after_restart", |cluster, state| {
            state.left().crashes < cluster.bounds.faults.crashes && converged(cluster, state)
        })
        .stated("A node crashed and started again, and all was replicated after it.")
        .when(bounds.faults.crashes > 0),
        Claim::sometimes("converged_after_loss", |cluster, state| {
            state.left().data_losses < cluster.bounds.faults.data_losses
                && cluster.clients_done(state)
                && converged(cluster, state)
        })
        .stated("A node lost its store, or got an older copy of it back, and all was replicated after it.")
        .when(bounds.faults.data_losses > 0),
        Claim::sometimes("converged_after_restamping", |cluster, state| {
            !state.ghost().restamped.is_empty() && converged(cluster, state)
        })
        .stated("A chunk was uploaded again with a stamp that is verifiable, and all was replicated after it.")
        .when(calls(Call::restamps)),
        Claim::sometimes("converged_after_refused_put", |cluster, state| {
            state.ghost().happened.full && converged(cluster, state)
        })
        .stated("A storage refused a page, and all was replicated after it.")
        .when(calls(|call| matches!(call, Call::Refuse(Failing::Put)))),
        Claim::sometimes("converged_after_return", converged_after_calls)
            .stated("A peer left the neighbourhood and returned, and all was replicated after it.")
            .when(calls(|call| matches!(call, Call::Return))),
        Claim::sometimes("offer_refused", |_, state| state.ghost().happened.refused)
            .stated("An offer was refused.")
            .when(forges),
        Claim::sometimes("absurd_request", |_, state| state.ghost().happened.absurd)
            .stated("A request came for a bin that does not exist or for an inverted range.")
            .when(calls(|call| {
                matches!(call, Call::Ask { bin, from, until, .. } if *bin != i32::from(BIN) || from > until)
            })),
        Claim::sometimes("page_with_rejected_chunk", |_, state| {
            state.ghost().happened.rejected
        })
        .stated("A page was sealed though the stamp of one of its chunks was rejected.")
        .when(chain.holds_inadmissible()),
    ]
}

impl Chain {
    fn holds_inadmissible(&self) -> bool {
        self.held.iter().any(|(_, _, chunk)| !chunk.stamp)
    }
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

fn hist_runs(cluster: &Cluster, state: &GlobalState) -> bool {
    !hist_rests(cluster, state)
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

fn unreplicated(cluster: &Cluster, state: &GlobalState) -> bool {
    !replicated(cluster, state)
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
                "{} has numbers up to {newest}, but {} has sealed only {}",
                letter(node as u8 - 1),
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

fn unchained(cluster: &Cluster, state: &GlobalState) -> bool {
    !chained(cluster, state)
}

fn chained(_: &Cluster, state: &GlobalState) -> bool {
    let Some(pairs) = pairs(state) else {
        return false;
    };
    let last = state.hosts.len() - 1;
    // Nothing is required of a chain with a disconnected link.
    if pairs.len() < last
        || state.ghost().deleted[1..]
            .iter()
            .any(|deleted| !deleted.is_empty())
    {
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
