//! The clients of replicas on a reordering network see a causally consistent set.

use common::{seed, sized};
use concord_causal::replica::{Replica, Update};
use concord_causal::{FramedRequest, Name, Node};
use concord_logs::conformance::Conformance;
use concord_logs::history::{Causal, Eventual, History, Model, Operation, Outcome, Report};
use concord_search::limits::Limits;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::super::fifo::Order;
use super::{NAMES, exchange, start};

/// Each user has a set, so users are the keys of the history.
const USERS: [&str; 2] = ["u", "v"];
const STEPS: u64 = 150;

#[derive(Clone, Copy, Debug)]
enum Elements {
    /// Each element is added once.
    Distinct,
    /// Three elements are added and removed repeatedly.
    Repeated,
}

fn mailboxes(replica: &Replica, user: &str) -> Vec<Name> {
    Vec::from_iter(replica.store().set(&user.into()).values().cloned())
}

fn read(history: &mut History, replica: &Replica, operation: Operation, user: &str) {
    let index = history.invoke(operation.key(user));
    let mailboxes = mailboxes(replica, user);
    let result = Value::from_iter(mailboxes.iter().map(ToString::to_string));
    history.complete(index, Outcome::Ok, result);
}

/// Returns the history of one client for each replica. Updates arrive in any order, or never.
fn run(seed: u64, elements: Elements, order: Order) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut replicas = NAMES.map(|name| start(name, None, 1));
    let mut in_flight = Vec::<(Node, Update)>::new();
    let mut history = History::new();
    for step in 0..STEPS {
        let index = rng.random_range(0..NAMES.len());
        let name = NAMES[index];
        let user = USERS[rng.random_range(0..USERS.len())];
        let replica = &mut replicas[index];
        match rng.random_range(0..10) {
            0..3 => {
                let present = mailboxes(replica, user);
                let mailbox = match elements {
                    Elements::Repeated => Name::new(rng.random_range(0..3).to_string()),
                    Elements::Distinct => (present.get(rng.random_range(0..=2 * present.len())))
                        .map_or(Name::new(step.to_string()), Name::clone),
                };
                let is_present = present.contains(&mailbox);
                let function = if is_present { "remove" } else { "add" };
                let call =
                    history.invoke(Operation::new(name, function, mailbox.to_string()).key(user));
                let user = user.into();
                let request = if is_present {
                    FramedRequest::Delete { user, mailbox }
                } else {
                    let tag = "t".into();
                    FramedRequest::Create { user, mailbox, tag }
                };
                let mut next = replica.clone();
                next.submit(&request).unwrap();
                if rng.random_ratio(1, 10) {
                    // The node crashes before or after its commit, and never answers.
                    let store = if rng.random() {
                        next.store()
                    } else {
                        replica.store()
                    };
                    *replica = start(name, Some(store), step + 2);
                    history.complete(call, Outcome::Info, ());
                } else {
                    *replica = next;
                    history.complete(call, Outcome::Ok, ());
                }
                let settings = replica.settings();
                let peers = settings.group.peers(settings.me);
                in_flight.extend(peers.map(|peer| (peer, replica.offer(peer))));
            }
            3..6 => read(
                &mut history,
                replica,
                Operation::new(name, "read", ()),
                user,
            ),
            _ if in_flight.is_empty() => {}
            _ => {
                let (to, update) = in_flight.swap_remove(rng.random_range(0..in_flight.len()));
                let receiver = &mut replicas[to.index()];
                let from = update.peer(receiver.settings()).unwrap();
                let update = order.applied_to(update, receiver);
                let (_, answer) = receiver.receive(update).unwrap();
                in_flight.extend(answer.map(|answer| (from, answer)));
            }
        }
    }
    for pair in [[0, 1], [1, 2], [0, 1]] {
        let [one, other] = replicas.get_disjoint_mut(pair).unwrap();
        exchange(one, other);
    }
    for (name, replica) in NAMES.into_iter().zip(&replicas) {
        for user in USERS {
            read(
                &mut history,
                replica,
                Operation::new(name, "read", ()).mark_final(),
                user,
            );
        }
    }
    history
}

fn check_causal(history: &History) -> Report {
    let report = history.check_causal(Model::Set, Causal::new(), &Limits::default());
    report.unwrap()
}

#[track_caller]
fn assert_conforms(seed: u64, elements: Elements) {
    let report = check_causal(&run(seed, elements, Order::Causal));
    assert_eq!(
        report.verdict,
        Conformance::Conforms,
        "seed {seed}, {elements:?}: {report}"
    );
    let final_reads = report.convergence.unwrap().final_reads;
    assert_eq!(final_reads, NAMES.len() * USERS.len());
}

#[test]
fn histories_are_causally_consistent() {
    for seed in (seed()..).take(sized(8, 32) as usize) {
        assert_conforms(seed, Elements::Distinct);
        assert_conforms(seed, Elements::Repeated);
    }
}

/// The history must be eventually consistent, so that only its causality is at fault.
#[test]
fn history_without_causal_delivery_is_refused() {
    for elements in [Elements::Distinct, Elements::Repeated] {
        let found = (seed()..).take(500).find_map(|seed| {
            let history = run(seed, elements, Order::Fifo);
            let eventual = history.check_eventual(Model::Set, Eventual::new(), &Limits::default());
            if eventual.unwrap().verdict != Conformance::Conforms {
                return None;
            }
            Some((seed, check_causal(&history).violation?))
        });
        let (seed, violation) =
            found.unwrap_or_else(|| panic!("seeds from {}, {elements:?}", seed()));
        println!("seed {seed}, {elements:?}:\n{violation}");
        assert!(violation.pattern.is_some() && !violation.chain.is_empty());
        assert_conforms(seed, elements);
    }
}
