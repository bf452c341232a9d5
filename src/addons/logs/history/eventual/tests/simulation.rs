//! Generates test histories by simulating three replicas that gossip their updates, each with one client.

use std::collections::BTreeSet;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::{Eventual, History, Model, Operation, Outcome, check};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Type {
    Counter,
    AddWins,
    RemoveWins,
    TwoPhase,
    LastWriterWins,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bug {
    LosesUpdates,
    AppliesFailedUpdates,
    NeverSendsUnknownUpdates,
    ReadsAnotherReplica,
    ReadsStaleCache,
}

struct Update {
    is_add: bool,
    value: i64,
    /// The ids of the updates that the issuing replica had seen before this one.
    past: BTreeSet<usize>,
}

fn evaluate(kind: Type, updates: &[Update], seen: &BTreeSet<usize>) -> Value {
    if kind == Type::Counter {
        let signed = |it: &Update| if it.is_add { it.value } else { -it.value };
        let amounts = seen.iter().map(|id| signed(&updates[*id]));
        return amounts.sum::<i64>().into();
    }
    let overrides = |remove: usize, add: usize| match kind {
        Type::AddWins => updates[remove].past.contains(&add),
        Type::RemoveWins => !updates[add].past.contains(&remove),
        Type::LastWriterWins => {
            (updates[remove].past.len(), remove) > (updates[add].past.len(), add)
        }
        _ => true,
    };
    let (adds, removes): (Vec<usize>, Vec<_>) = seen.iter().partition(|id| updates[**id].is_add);
    let survives = |add: &usize| {
        let applies = |remove: &usize| {
            updates[*remove].value == updates[*add].value && overrides(*remove, *add)
        };
        !removes.iter().any(applies)
    };
    let present = adds
        .into_iter()
        .filter(survives)
        .map(|add| updates[add].value);
    Value::from_iter(BTreeSet::from_iter(present))
}

fn simulate(kind: Type, bug: Option<Bug>, seed: u64) -> History {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (mut history, mut updates) = (History::new(), Vec::new());
    let mut replicas = [(); 3].map(|()| BTreeSet::new());
    // Each client has at most one call. It takes effect when it completes, unless it is `late`.
    let (mut calls, mut late, mut unsent) = ([None; 3], Vec::new(), BTreeSet::new());
    let (values, removes) = (rng.random_range(2..30), rng.random_range(0..3));
    for _ in 0..100 {
        let (at, other) = (rng.random_range(0..3), rng.random_range(0..3));
        if rng.random_ratio(1, 4) {
            let received = &replicas[other] - &unsent;
            replicas[at].extend(received.into_iter().chain(late.pop()));
        }
        let Some(call) = calls[at].take() else {
            let function = match rng.random_range(0..8) {
                draw if draw < removes && kind == Type::Counter => "decrement",
                draw if draw < removes => "remove",
                0..4 => "add",
                _ => "read",
            };
            let argument = (function != "read").then(|| rng.random_range(1..values));
            calls[at] = Some(history.invoke(Operation::new(at, function, argument)));
            continue;
        };
        let operation = &history.operations()[call];
        let Some(value) = operation.argument.as_i64() else {
            let mut seen = replicas[if bug == Some(Bug::ReadsAnotherReplica) {
                other
            } else {
                at
            }]
            .clone();
            if bug == Some(Bug::ReadsStaleCache) && rng.random() {
                seen.clear();
            }
            history.complete(call, Outcome::Ok, evaluate(kind, &updates, &seen));
            continue;
        };
        let id = updates.len();
        updates.push(Update {
            is_add: operation.function == "add",
            value,
            past: replicas[at].clone(),
        });
        let (outcome, is_applied) = match rng.random_range(0..16) {
            0 => (Outcome::Fail, bug == Some(Bug::AppliesFailedUpdates)),
            1 => (Outcome::Info, rng.random()),
            2 => (Outcome::Ok, bug != Some(Bug::LosesUpdates)),
            _ => (Outcome::Ok, true),
        };
        if is_applied {
            replicas[at].insert(id);
        } else if outcome == Outcome::Info && rng.random() {
            late.push(id);
        }
        if outcome == Outcome::Info && bug == Some(Bug::NeverSendsUnknownUpdates) {
            unsent.insert(id);
        }
        history.complete(call, outcome, ());
    }
    let sent = &BTreeSet::from_iter(replicas.iter().flatten().copied()) - &unsent;
    for (at, replica) in replicas.iter().enumerate() {
        let mut read = Operation::new(at, "read", ());
        read.is_final = seed.is_multiple_of(2);
        let call = history.invoke(read);
        history.complete(
            call,
            Outcome::Ok,
            evaluate(kind, &updates, &(replica | &sent)),
        );
    }
    history
}

fn model(kind: Type) -> Model {
    match kind {
        Type::Counter => Model::Counter,
        _ => Model::Set,
    }
}

#[test]
fn histories_of_correct_replicas_conform() {
    use Type::{AddWins, Counter, LastWriterWins, RemoveWins, TwoPhase};
    for kind in [Counter, AddWins, RemoveWins, TwoPhase, LastWriterWins] {
        for seed in 0..fuzzer::sized(40, 400) {
            let options = Eventual::new()
                .read_your_writes(seed % 4 != 0)
                .monotonic_reads(seed % 3 != 0);
            let report = check(&simulate(kind, None, seed), model(kind), options);
            assert!(
                report.violation.is_none() && report.notes.is_empty(),
                "{kind:?}, seed {seed}: {report}"
            );
            assert_eq!(report.convergence.map(|it| it.final_reads), Some(3));
        }
    }
}

#[test]
fn each_bug_is_caught_by_its_guarantee() {
    let basic = Eventual::new();
    for kind in [Type::Counter, Type::AddWins] {
        for (bug, options) in [
            (Bug::LosesUpdates, basic),
            (Bug::AppliesFailedUpdates, basic),
            (Bug::NeverSendsUnknownUpdates, basic),
            (Bug::ReadsAnotherReplica, basic.read_your_writes(true)),
            (Bug::ReadsStaleCache, basic.monotonic_reads(true)),
        ] {
            let refused = |options| {
                let check = |seed| check(&simulate(kind, Some(bug), seed), model(kind), options);
                (0..100)
                    .filter(|seed| check(*seed).violation.is_some())
                    .count()
            };
            let count = refused(options);
            assert!(count >= 5, "{kind:?}, {bug:?}: {count} of seeds 0..100");
            assert!(options == basic || refused(basic) == 0, "{kind:?}, {bug:?}");
        }
    }
}
