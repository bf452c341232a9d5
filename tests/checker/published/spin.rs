//! Compares state counts with Spin, which shares no code with concord or stateright.

use crate::{checked, soak};
use classics::promela::{INSTALL, Pan};
use classics::two_phase::TwoPhase;

#[test]
fn two_phase_commit_state_count_matches_spin() {
    let is_long = soak(0, 1) == 1;
    let published = [(3, 288), (5, 8_832)];
    for managers in if is_long {
        vec![3, 5, 7, 9]
    } else {
        vec![3, 5]
    } {
        let states = checked(&TwoPhase::new(managers)).run.states;
        match Pan::of_two_phase(managers) {
            Some(pan) => assert_eq!(pan.states(), states),
            None if is_long => panic!("{INSTALL}"),
            None => {
                println!("{INSTALL}. Compared with the published number instead.");
                assert!(published.contains(&(managers, states)));
            }
        }
    }
}
