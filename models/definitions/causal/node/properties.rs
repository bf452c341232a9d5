//! Properties of a group of replicas.

use std::collections::BTreeSet;

use concord_systems::causal::FramedRequest;
use concord_systems::causal::replica::Store;

use super::Cluster;
use super::protocol::{Replicas, Submitted, elements, id_text, request};
use crate::causal::{display, text};
use crate::checker::{Fairness, Stated};
use crate::cluster::{self, letter};
use crate::predicates::{call_with, fairness_if, node_images};
use crate::violation::{always, braced, holds, leads_to};

type Claim = crate::checker::Claim<Cluster>;
type State = cluster::State<Replicas>;

const FAIR: Fairness = Fairness {
    weak: &["start", "heal"],
    strong: &["contact", "deliver"],
};

pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    let reaches_all = leads_to!(
        "delivered_reaches_all",
        Cluster::clients_done,
        agree,
        fairness
    )
    .stated(
        "Eventually all live nodes have the same messages, including every acknowledged one whose \
         disk was not lost. Assumes that two-way links connect the live nodes, directly or through \
         others.",
    );
    let exactly_once = always!("causal_exactly_once", causal_exactly_once).stated(
        "A node's delivered messages include all their causal predecessors, and its clock and \
         sets equal the result of applying each message once.",
    );
    let converges = always!("convergence", convergence).stated(
        "Running nodes with equal heads have equal sets, even if disks were lost or restored.",
    );
    let (name, witness) = witness(cluster);
    let mut all = Vec::from([converges, exactly_once, reaches_all].map(|it| it.witness(name)));
    all.push(witness);
    if cluster.bounds.faults.data_losses == 0 {
        all.push(always!("no_false_alarm", no_false_alarm).stated(
            "A node with an intact data directory never concludes that it was lost or restored.",
        ).witness(name));
    }
    all
}

/// The situation that a model must reach, so that its properties are not vacuous.
#[derive(Clone, Copy, Debug)]
pub(super) enum Witness {
    MessageWaits,
    AddSurvives,
    WroteAfterRestart,
    /// A situation that the model's faults cause. It follows changes of their bounds.
    OfFaults,
}

/// Returns the model's witness with its name.
fn witness(cluster: &Cluster) -> (&'static str, Stated<Cluster>) {
    let named = |name, condition: fn(&Cluster, &State) -> bool, statement| {
        (name, Claim::sometimes(name, condition).stated(statement))
    };
    match cluster.protocol.witness {
        Witness::MessageWaits => named(
            "message_waits",
            |cluster, state| {
                cluster
                    .images(state)
                    .any(|store| store.waiting().next().is_some())
            },
            "A node has received a message before its cause, and has not delivered it.",
        ),
        Witness::AddSurvives => named(
            "add_survives",
            |cluster, state| {
                let has_all = |store: &Store| store.clock().entries().starts_with(&[1, 2]);
                cluster
                    .images(state)
                    .any(|store| has_all(store) && !store.sets().is_empty())
            },
            "A node has delivered both adds and the removal, and still has the element.",
        ),
        Witness::WroteAfterRestart | Witness::OfFaults if cluster.bounds.faults.data_losses > 0 => {
            named(
                "fork_merged",
                |cluster, state| cluster.images(state).all(|store| !store.is_linear()),
                "Every node has delivered two messages with the same sender and sequence number.",
            )
        }
        Witness::WroteAfterRestart => named(
            "wrote_after_restart",
            |_, state| {
                let mut messages = state.ghost().messages.iter();
                messages.any(|it| it.id.incarnation > 1 && !it.past.is_empty())
            },
            "A restarted node submits a message that causally depends on an earlier one.",
        ),
        Witness::OfFaults => named(
            "sender_died",
            sender_died,
            "The message of a permanently failed member has reached only one of the two live nodes.",
        ),
    }
}

/// Returns whether running nodes with equal heads have equal sets.
fn convergence(_: &Cluster, state: &State) -> bool {
    let disks = Vec::from_iter(state.machines().map(|(node, it)| (node, it.store())));
    let mut pairs = disks
        .iter()
        .flat_map(|one| disks.iter().map(move |other| (*one, *other)));
    pairs.all(|(one, other)| {
        holds!(
            one.1.heads() != other.1.heads() || one.1.sets() == other.1.sets(),
            "{}, but {}",
            summary(one),
            summary(other)
        )
    })
}

/// Formats a node's OR-set elements together with its heads.
fn summary((node, store): (usize, &Store)) -> String {
    let heads = braced(store.heads().iter().copied().map(id_text));
    format!(
        "{} has {} at heads {heads}",
        letter(node as u8),
        elements(store)
    )
}

/// Compares each store with an OR-set that is computed from the calls and their recorded causal order.
fn causal_exactly_once(cluster: &Cluster, state: &State) -> bool {
    let call_text = |token| text::call(call_with(cluster, token));
    node_images(cluster, state).all(|(node, store)| {
        let messages = state.ghost().messages.iter();
        let delivered: Vec<&Submitted> = messages.filter(|it| store.contains(it.id)).collect();
        let is_delivered = |call: &u32| delivered.iter().any(|it| it.call == *call);
        let expected = delivered.iter().filter_map(|add| {
            let FramedRequest::Create { user, mailbox, .. } =
                request(call_with(cluster, add.call))?
            else {
                return None;
            };
            let removal = FramedRequest::Delete {
                user: user.clone(),
                mailbox: mailbox.clone(),
            };
            let mut later = delivered.iter().filter(|it| it.past.contains(&add.call));
            let is_removed = later.any(|it| request(call_with(cluster, it.call)) == Some(&removal));
            (!is_removed).then_some((user, mailbox, add.id))
        });
        let mut actual = BTreeSet::new();
        for (user, set) in store.sets().iter() {
            for (pair, dots) in set.iter() {
                actual.extend(dots.keys().map(|id| (user, &pair.value, *id)));
            }
        }
        let expected: BTreeSet<_> = expected.collect();
        let name = letter(node as u8);
        let calls = || {
            braced(
                delivered
                    .iter()
                    .map(|it| format!("{}: {}", id_text(it.id), call_text(it.call))),
            )
        };
        let past = || delivered.iter().flat_map(|it| &it.past);
        holds!(
            past().all(is_delivered),
            "{name} has delivered {}, but not their dependencies {}",
            calls(),
            braced(
                past()
                    .filter(|it| !is_delivered(it))
                    .map(|it| call_text(*it))
            )
        ) && holds!(
            store.clock().entries().iter().sum::<u64>() == delivered.len() as u64,
            "{name} counts {} as delivered, but its clock is {}",
            calls(),
            display::clock(store.clock())
        ) && holds!(
            actual == expected,
            "{name} has {}, but its delivered messages {} yield {}",
            elements(store),
            calls(),
            braced(expected.iter().map(|(user, name, id)| format!(
                "{} from {}",
                display::mailbox(user, name),
                id_text(*id)
            )))
        )
    })
}

fn agree(cluster: &Cluster, state: &State) -> bool {
    if !is_connected(cluster, state) {
        return true;
    }
    let disks = Vec::from_iter(node_images(cluster, state));
    let history = state.ghost();
    let has_call = |store: &Store, token: &u32| {
        let mut messages = history.messages.iter();
        messages.any(|it| it.call == *token && store.contains(it.id))
    };
    all_run(cluster, state)
        && disks.iter().all(|&(node, disk)| {
            holds!(
                disk.heads() == disks[0].1.heads() && disk.sets() == disks[0].1.sets(),
                "{}, but {}",
                summary(disks[0]),
                summary((node, disk))
            ) && history.acknowledged.iter().all(|it| {
                holds!(
                    has_call(disk, it),
                    "`{}` was acknowledged, but {}",
                    text::call(call_with(cluster, *it)),
                    summary((node, disk))
                )
            })
        })
}

/// Returns whether every node that has not died permanently is running.
fn all_run(cluster: &Cluster, state: &State) -> bool {
    let is_stopped =
        |node: &usize| state.machine(*node).is_none() && !cluster.is_dead(state, *node);
    let stopped = (0..state.hosts.len()).filter(is_stopped);
    holds!(
        cluster.all_running(state),
        "the stopped nodes {} have not restarted",
        braced(stopped.clone().map(|node| letter(node as u8)))
    )
}

/// Returns whether two-way links connect all live nodes. Two nodes have no link unless one of them dials.
fn is_connected(cluster: &Cluster, state: &State) -> bool {
    let live = (0..cluster.bounds.replicas).filter(|node| !cluster.is_dead(state, *node));
    let mut apart: Vec<usize> = live.collect();
    let mut open = Vec::from_iter(apart.pop());
    while let Some(node) = open.pop() {
        let is_linked = |other: &mut usize| {
            node.min(*other) < cluster.protocol.dialers
                && !cluster.is_cut(state, node, *other)
                && !cluster.is_cut(state, *other, node)
        };
        open.extend(apart.extract_if(.., is_linked));
    }
    apart.is_empty()
}

fn no_false_alarm(_: &Cluster, state: &State) -> bool {
    state.machines().all(|(node, replica)| {
        let (settings, store) = (replica.settings(), replica.store());
        let mut heads = settings.group.nodes().flat_map(|peer| store.heads_of(peer));
        heads.all(|head| {
            holds!(
                head.member != settings.me || store.contains(*head),
                "{} has an intact disk, but a peer reports its message {}, which it lacks",
                letter(node as u8),
                id_text(*head)
            )
        })
    })
}

fn sender_died(cluster: &Cluster, state: &State) -> bool {
    let mut messages = state.ghost().messages.iter();
    messages.any(|message| {
        let holders = cluster
            .images(state)
            .filter(|store| store.contains(message.id));
        cluster.is_dead(state, message.id.member.index()) && holders.count() == 1
    })
}
