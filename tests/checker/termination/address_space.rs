//! A search that outgrows `ulimit` is inconclusive, and a small one passes.

use std::env;
use std::process::Command;

use concord_checker::Check;
use stateright::Model;

/// The variable that marks the process with the limit.
const LIMITED: &str = "CONCORD_TEST_LIMITED";

/// A binary tree of numbers up to this one, whose states fill the memory quickly.
struct HeavyTree(u64);

impl Model for HeavyTree {
    type State = (u64, Vec<u8>);
    type Action = u64;

    fn init_states(&self) -> Vec<Self::State> {
        vec![(1, vec![1; 2_000])]
    }

    fn actions(&self, _: &Self::State, actions: &mut Vec<u64>) {
        actions.extend([0, 1]);
    }

    fn next_state(&self, (number, ballast): &Self::State, bit: u64) -> Option<Self::State> {
        let next = number.wrapping_mul(3).wrapping_add(bit);
        (next <= self.0).then(|| (next, ballast.clone()))
    }
}

#[test]
fn search_ends_at_the_limit_of_the_system() {
    if env::var_os(LIMITED).is_some() {
        let run = |size| {
            Check::new(HeavyTree(size))
                .always("true", |_, _| true)
                .run()
        };
        run(1_000).assert_holds();
        let text = run(u64::MAX).to_string();
        return assert!(text.contains("ended at the memory limit"), "{text}");
    }
    for limit in ["-v 300000", "-d 100000"] {
        let output = Command::new("sh")
            .args([
                "-c",
                &format!("ulimit -c 0; ulimit {limit}; exec \"$0\" address_space::"),
            ])
            .arg(env::current_exe().unwrap())
            .env(LIMITED, "1")
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("ok. 1 passed"), "{limit}: {output:?}");
    }
}
