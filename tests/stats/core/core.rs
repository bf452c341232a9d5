//! Tests the order of the core's outputs, which a trace does not show.

use std::convert::Infallible;
use std::sync::Arc;

use concord_base::machine::Machine;
use concord_merkle as merkle;
use concord_merkle::SmallIds as _;
use concord_merkle::driver::drive;
use concord_stats::disk::{Change, Disk};
use concord_stats::replay::strategy::Strategies;
use concord_stats::replay::{Input, Output, State};
use concord_stats::space::{Layout, Small};
use concord_stats::{Op, Query, Returns, Stat};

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

/// Runs an input as far as it gets without an answer from the network. Returns the calls that end, with their results.
fn run(state: &mut State<Small>, input: Input<Small>) -> Vec<(u32, Returns<u8>)> {
    let mut ended = Vec::new();
    let address = |block: &Arc<_>| Some(Small::address_of(block));
    let Ok(()) = drive(state, input, address, |output| {
        if let Output::Returned { call, result } = output {
            ended.push((call, result.expect("no call fails")));
        }
        Ok::<_, Infallible>(None)
    });
    ended
}

#[test]
fn queries_wait_for_the_put_that_is_being_published() {
    let mut state = State::<Small>::new(0, Layout::Documented, Disk::default(), true);
    let put = Input::Put {
        call: 1,
        tweet: 1,
        stat: Stat::Likes,
        value: 5,
    };
    let query = Input::Query {
        call: 2,
        query: Query::Aggregate(Stat::Likes, 1),
        read_fails: false,
    };
    assert_eq!(run(&mut state, put), []);
    assert_eq!(run(&mut state, query), []);
    let ended = run(&mut state, Input::Published { call: 1, ok: true });
    assert_eq!(ended, [(1, Returns::Nothing), (2, Returns::Count(5))]);
}
