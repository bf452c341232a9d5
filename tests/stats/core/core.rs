//! Tests the order of the core's outputs, which a trace does not show.

use concord_base::machine::Machine;
use concord_merkle as merkle;
use concord_stats::disk::{Change, Disk};
use concord_stats::replay::strategy::Strategies;
use concord_stats::replay::{Input, Output, State};
use concord_stats::space::{Layout, Small};
use concord_stats::{Op, Returns, Stat};

#[test]
fn commit_is_synced_before_it_is_reported() {
    // Starts node 0 with its replicated store (`true`).
    let mut state = State::<Small>::open(
        0,
        Layout::Documented,
        Disk::default(),
        true,
        Strategies::UPSTREAM,
    );
    let mut outputs = Vec::new();
    let input = Input::Call {
        call: 7,
        op: Op::View { tweet: 1 },
        read_fails: false,
    };
    state.step(input, &mut outputs);
    let expected = [
        // The views of tweet 1 become 1.
        Output::Commit(vec![Change::Counter(Stat::Views, 1, 1)]),
        Output::Store(merkle::Output::Sync),
        Output::Committed {
            call: 7,
            result: Ok(Returns::Nothing),
        },
    ];
    assert_eq!(outputs, expected);
}
