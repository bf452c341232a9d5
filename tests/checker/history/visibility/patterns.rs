//! Compares the check of registers with the bad patterns of Bouajjani et al., computed by transitive closure. Unlike the
//! oracle, this reaches histories with hundreds of sessions.

use std::collections::BTreeSet;

use fuzzer::sized;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{History, Level, Model, Operation, Outcome, Store, check};

/// Returns whether a history of distinct writes has a bad pattern. Each read must follow its source in the list, and
/// each operation the earlier ones of its process.
fn has_bad_pattern(operations: &[Operation]) -> bool {
    let is_write = |index: usize, read: &Operation| {
        operations[index].function == "write" && operations[index].key == read.key
    };
    let mut pasts = Vec::<BTreeSet<usize>>::new();
    let mut conflicts = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let is_read = operation.function == "read" && operation.outcome == Outcome::Ok;
        let previous = (0..index).rfind(|other| operations[*other].process == operation.process);
        let source = (0..index).find(|other| {
            is_read
                && is_write(*other, operation)
                && operations[*other].argument == operation.result
        });
        let causes = previous.into_iter().chain(source);
        let past = BTreeSet::from_iter(
            causes.flat_map(|cause| pasts[cause].iter().copied().chain([cause])),
        );
        for &other in past
            .iter()
            .filter(|other| is_read && is_write(**other, operation) && Some(**other) != source)
        {
            let Some(source) = source else {
                return true;
            };
            conflicts.push((other, source));
        }
        pasts.push(past);
    }
    for (earlier, later) in conflicts {
        pasts[later].insert(earlier);
    }
    let mut unordered = BTreeSet::from_iter(0..operations.len());
    while let Some(&first) = unordered
        .iter()
        .find(|index| pasts[**index].is_disjoint(&unordered))
    {
        unordered.remove(&first);
    }
    !unordered.is_empty()
}

#[test]
fn registers_with_many_sessions_agree_with_the_bad_patterns() {
    let histories = sized(6, 24);
    let mut refused = 0;
    for seed in 0..histories {
        let store = Store {
            model: Model::Register,
            functions: &["read", "write"],
            clients: 8,
            operations: 700,
            keys: 1 + seed as usize % 3,
            values: None,
            unknown: 15,
            max_delay: 20,
            slow_link: 0,
            is_causal: true,
            seed,
        };
        let mut operations = store.run().operations()[..store.operations].to_vec();
        // A few late reads return the result of an earlier read.
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        for _ in 0..12 {
            let read = rng.random_range(600..700);
            let earlier = operations[read - rng.random_range(1..200)].clone();
            if operations[read].key == earlier.key && earlier.function == "read" {
                operations[read].result = earlier.result;
            }
        }
        let is_bad = has_bad_pattern(&operations);
        operations.push(
            Operation::new("z", "read", ())
                .key("z")
                .during(0, 0)
                .ok(())
                .mark_final(),
        );
        let report = check(&History::from_iter(operations), store.model, Level::Causal);
        assert_eq!(report.violation.is_some(), is_bad, "seed {seed}: {report}");
        refused += u64::from(is_bad);
    }
    println!("{refused} of {histories} histories were refused");
    assert!((1..histories).contains(&refused), "{refused} refused");
}
