use std::fmt::Debug;
use std::hash::Hash;

use concord::crdt::Convergence;
use concord::prove::prelude::{OpBased, StateBased};
use concord::prove::{Proof, Verdict, op_replica, state_replica};

use crate::library::counters::{by_operations, grow_only};
use crate::library::proofs;
use crate::library::registers::last_writer_wins;

#[test]
#[ignore = "needs z3"]
fn every_type_is_proved() {
    assert!(proofs().len() >= 12);
    proofs()
        .iter()
        .for_each(|proof| proof.run().assert_proved());
}

#[test]
#[ignore = "needs z3"]
fn every_variant_is_violated() {
    for variant in proofs().iter().flat_map(Proof::variants) {
        let report = variant.run();
        assert_eq!(report.verdict(), Verdict::Violated, "{report}");
    }
}

fn state_based_holds<T: StateBased<Op: Eq + Hash + Debug> + Eq + Hash + Debug>() -> bool {
    Convergence::new(state_replica::<T>)
        .operations(fuzzer::sized(2, 3))
        .run()
        .holds()
}

fn op_based_holds<T: OpBased<Op: Eq + Hash + Debug> + Eq + Hash + Debug>() -> bool {
    Convergence::new(op_replica::<T>)
        .operations(fuzzer::sized(2, 3))
        .run()
        .holds()
}

#[test]
fn bounded_checker_misses_bugs_that_need_large_values_or_many_replicas() {
    assert!(state_based_holds::<grow_only::wraps::GCounter>());
    assert!(state_based_holds::<grow_only::ignores_ids_from_64::GCounter>());
    assert!(state_based_holds::<grow_only::eight_slots::GCounter>());
    assert!(state_based_holds::<
        last_writer_wins::three_bit_writer::LwwRegister,
    >());
    assert!(state_based_holds::<
        last_writer_wins::time_overflows::LwwRegister,
    >());
    assert!(op_based_holds::<by_operations::saturates::OpCounter>());
    assert!(!state_based_holds::<
        last_writer_wins::no_tie_break::LwwRegister,
    >());
}
