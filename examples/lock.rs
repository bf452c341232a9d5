//! Checks a model of your own: two processes that share Peterson's lock.
//!
//! `cargo run -p concord-examples --example lock` prints the verdict of each property.

use concord::Check;
use concord::stateright::Model;

struct Peterson;

#[derive(Clone, Debug, PartialEq, Hash)]
struct Lock {
    at: [At; 2],
    /// The process that yields if both want the lock.
    polite: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
enum At {
    Outside,
    Interested,
    Waiting,
    Inside,
}

impl Model for Peterson {
    type State = Lock;
    type Action = usize;

    fn init_states(&self) -> Vec<Lock> {
        let at = [At::Outside; 2];
        vec![Lock { at, polite: 0 }]
    }

    /// Each process may take its next step.
    fn actions(&self, _: &Lock, processes: &mut Vec<usize>) {
        processes.extend([0, 1]);
    }

    fn next_state(&self, lock: &Lock, process: usize) -> Option<Lock> {
        let mut next = lock.clone();
        next.at[process] = match lock.at[process] {
            At::Outside => At::Interested,
            At::Interested => {
                next.polite = process;
                At::Waiting
            }
            At::Waiting if lock.at[1 - process] != At::Outside && lock.polite == process => {
                return None;
            }
            At::Waiting => At::Inside,
            At::Inside => At::Outside,
        };
        Some(next)
    }
}

fn main() {
    let checked = Check::new(Peterson)
        .always("one at a time", |_, lock| lock.at != [At::Inside; 2])
        .leads_to(
            "who waits gets in",
            |_, lock| lock.at[0] == At::Waiting,
            |_, lock| lock.at[0] == At::Inside,
        )
        .weakly_fair(|_| true)
        .run();
    println!("{checked}");
    checked.assert_holds();
}

#[test]
fn peterson_lock_satisfies_its_properties() {
    main();
}
