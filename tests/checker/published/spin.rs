//! Compares state counts with Spin, which shares no code with concord or stateright.

use crate::{checked, sized};
use classics::promela::{INSTALL, Pan};
use classics::two_phase::TwoPhase;

#[test]
#[ignore = "needs spin"]
fn two_phase_commit_state_count_matches_spin() {
    for managers in sized(vec![3, 5], vec![3, 5, 7]) {
        let states = checked(&TwoPhase::new(managers)).states;
        let pan = Pan::of_two_phase(managers).expect(INSTALL);
        assert_eq!(pan.states(), states);
    }
}
