//! The types, and the list of their proofs.
#![allow(unreachable_pub, reason = "each module is written as in a library")]

pub mod clock;
pub mod counters;
pub mod flags;
pub mod maps;
pub mod registers;
pub mod sets;

use concord::prove::Proof;

/// Returns the proof of every type.
pub fn proofs() -> Vec<Proof> {
    vec![
        Proof::new::<counters::grow_only::GCounter>("g_counter"),
        Proof::new::<counters::up_and_down::PnCounter>("pn_counter"),
        Proof::new::<counters::by_operations::OpCounter>("op_counter"),
        Proof::new::<counters::bounded::BoundedCounter>("bounded_counter"),
        Proof::new::<registers::maximum::MaxRegister>("max_register"),
        Proof::new::<registers::last_writer_wins::LwwRegister>("lww_register"),
        Proof::new::<registers::multi_value::MvRegister>("mv_register"),
        Proof::new::<flags::enable_wins::EnableWinsFlag>("enable_wins_flag"),
        Proof::new::<flags::disable_wins::DisableWinsFlag>("disable_wins_flag"),
        Proof::new::<sets::grow_only::GSet>("g_set"),
        Proof::new::<sets::two_phase::TwoPhaseSet>("two_phase_set"),
        Proof::new::<sets::causal_length::CausalLengthSet>("causal_length_set"),
        Proof::new::<sets::observed_remove::OrSet>("or_set"),
        Proof::new::<sets::by_operations::OpOrSet>("op_or_set"),
        Proof::new::<maps::last_writer_wins::LwwMap>("lww_map"),
    ]
}
