//! The replica that nodes run (spec 6.9), with its directory and with the checker.

mod damage;
mod files;
mod histories;

use concord_checker::checker::digest;
use concord_systems::causal::Node;
use concord_systems::causal::replica::Defect;

use super::group::{NAMES, create, exchange, start};

#[test]
fn a_defect_changes_behavior_but_not_the_digest_of_a_state() {
    for (defect, relayed) in [(None, 1), (Some(Defect::NoRelay), 0)] {
        let [mut a, correct, mut c] = NAMES.map(|name| start(name, None, 1));
        let mut b = correct.clone().with_defect(defect);
        assert_eq!(digest(&b), digest(&correct));
        assert_eq!(format!("{b:?}"), format!("{correct:?}"));
        a.submit(&create("M")).unwrap();
        exchange(&mut a, &mut b);
        c.receive(b.receive(c.offer(Node(1))).unwrap().1.unwrap())
            .unwrap();
        assert_eq!(c.store().clock().entries(), [relayed, 0, 0]);
    }
}
