//! Tests that each strategy has the effect that its defect describes, using small identifiers.

use concord_base::machine::Machine;
use concord_merkle as merkle;
use concord_stats::disk::{Change, Disk};
use concord_stats::replay::strategy::{
    Calls, History, LikeResult, OwnRetweet, PutFailure, QueryFailure, Repeats, ReplyParent,
    Strategies,
};
use concord_stats::replay::{Input, Output, State};
use concord_stats::space::{Isolation, Layout, Small};
use concord_stats::{Failure, Op, Returns, Stat};

use super::rig::{Action, Fate, Reply, Rig};

const DEFERRED: Fate = Fate {
    defers: true,
    ..Fate::GOOD
};
const UNSTORED: Fate = Fate {
    stores: false,
    ..Fate::GOOD
};
const FLUSH: Action = Action::Flush(Fate::GOOD);

const fn call(kind: u8, ids: [u8; 3]) -> Action {
    Action::Call(kind, ids, Fate::GOOD)
}
const fn like(user: u8, fate: Fate) -> Action {
    Action::Call(0, [1, user, 0], fate)
}
const fn retweet(author: u8, by: u8) -> Action {
    call(4, [1, author, by])
}
const fn unretweet(by: u8) -> Action {
    call(5, [1, 0, by])
}
const fn reply(root: u8, parent: u8, id: u8) -> Action {
    call(6, [root, parent, id])
}
const fn delete_reply(root: u8, parent: u8, id: u8) -> Action {
    call(7, [root, parent, id])
}
const fn view() -> Action {
    call(8, [1; 3])
}
const fn delete_tweet(user: u8) -> Action {
    call(9, [1, user, 0])
}
const fn count(stat: Stat) -> Action {
    Action::Ask(0, stat, 1, false)
}
const fn restart(crdt: bool) -> Action {
    Action::Restart { crdt, lose: false }
}

/// Runs `actions` on the first node, and returns the last reply.
fn last(strategies: Strategies, actions: &[Action]) -> Reply<Small> {
    let mut rig = Rig::small(Layout::Documented, strategies);
    let mut said = Vec::new();
    for action in actions {
        said.extend(rig.act(0, action).0);
    }
    let (_, reply) = said.pop().expect("something was answered");
    reply
}

/// Asserts that the last action returns `before` on the reference, and `after` with one strategy changed.
fn differs(change: fn(&mut Strategies), actions: &[Action], before: u64, after: u64) {
    let mut changed = Strategies::UPSTREAM;
    change(&mut changed);
    let reference = last(Strategies::UPSTREAM, actions);
    assert_eq!(reference, Ok(Returns::Count(before)), "the reference");
    assert_eq!(last(changed, actions), Ok(Returns::Count(after)), "changed");
}

/// Covers defect T-2 of the specification.
#[test]
fn a_failed_read_takes_the_fallback() {
    let fallback = |s: &mut Strategies| s.query_failure = QueryFailure::FallsBack;
    let fails = Action::Ask(0, Stat::Likes, 1, true);
    differs(fallback, &[like(0, Fate::GOOD), fails], 0, 1);
}

/// Covers defect T-4 of the specification.
#[test]
fn serialized_calls_keep_their_order() {
    let actions = [
        like(0, DEFERRED),
        like(2, Fate::GOOD),
        FLUSH,
        count(Stat::Likes),
    ];
    let serial = |s: &mut Strategies| s.calls = Calls::OneAtATime;
    differs(serial, &actions, 1, 2);
}

/// Covers defect T-5 of the specification.
#[test]
fn local_history_is_added_until_it_is_published() {
    let added = |s: &mut Strategies| s.history = History::Added;
    let upgrade = [restart(false), view(), view(), restart(true)];
    let seen = [&upgrade[..], &[count(Stat::Views)]].concat();
    differs(added, &seen, 0, 2);
    let next = [&upgrade[..], &[view(), count(Stat::Views)]].concat();
    differs(added, &next, 3, 3);
}

/// Covers defect T-7 of the specification.
#[test]
fn repeats_are_ignored() {
    let ignored = |s: &mut Strategies| s.repeats = Repeats::Ignored;
    let retweets = [retweet(0, 2), retweet(0, 2), count(Stat::Retweets)];
    differs(ignored, &retweets, 2, 1);
    let replies = [reply(1, 1, 2), reply(1, 1, 2), count(Stat::Replies)];
    differs(ignored, &replies, 2, 1);
}

/// Covers defect T-8 of the specification.
#[test]
fn a_like_returns_the_sum() {
    let rig = |strategies| {
        let mut rig = Rig::small(Layout::Documented, strategies);
        rig.act(1, &like(9, Fate::GOOD));
        rig.act(0, &Action::Sync(1));
        rig.act(0, &like(0, Fate::GOOD)).0.remove(0).1
    };
    let mut sum = Strategies::UPSTREAM;
    sum.like_result = LikeResult::Sum;
    assert_eq!(rig(Strategies::UPSTREAM), Ok(Returns::Count(1)));
    assert_eq!(rig(sum), Ok(Returns::Count(2)));
}

/// Covers defect T-9 of the specification.
#[test]
fn delete_reply_decrements_the_stored_parent() {
    let stored = |s: &mut Strategies| s.reply_parent = ReplyParent::Stored;
    let actions = [reply(1, 1, 2), delete_reply(1, 3, 2), count(Stat::Replies)];
    differs(stored, &actions, 1, 0);
}

/// Covers defect T-10 of the specification.
#[test]
fn own_retweet_can_be_undone() {
    let actions = [retweet(2, 2), unretweet(2), count(Stat::Retweets)];
    let plain = |s: &mut Strategies| s.own_retweet = OwnRetweet::Plain;
    differs(plain, &actions, 1, 0);
}

/// Covers defect T-12 of the specification.
#[test]
fn deleting_a_tweet_removes_its_like() {
    let actions = [like(2, Fate::GOOD), delete_tweet(2), count(Stat::Likes)];
    assert_eq!(last(Strategies::CORRECT, &actions), Ok(Returns::Count(0)));
}

/// Covers defect T-13 of the specification.
#[test]
fn repeated_like_retries_a_failed_put() {
    let repeatable = |s: &mut Strategies| s.put_failure = PutFailure::Repeatable;
    differs(repeatable, &[like(0, UNSTORED), like(0, Fate::GOOD)], 0, 1);
    let failing = [like(0, UNSTORED)];
    let failed = Err(Failure::WriteFailed);
    assert_eq!(last(Strategies::UPSTREAM, &failing), failed);
}

/// Covers defect T-18 of the specification.
#[test]
fn own_entries_do_not_leak() {
    let own = |s: &mut Strategies| s.isolation = Isolation::OwnEntries;
    let nested = Action::Put(Stat::Views, 0x21, 5, Fate::GOOD);
    differs(own, &[nested, count(Stat::Likes)], 5, 0);
}

#[test]
fn commit_is_synced_before_it_is_reported() {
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
        Output::Commit(vec![Change::Counter(Stat::Views, 1, 1)]),
        Output::Store(merkle::Output::Sync),
        Output::Committed {
            call: 7,
            result: Ok(Returns::Nothing),
        },
    ];
    assert_eq!(outputs, expected);
}

#[test]
fn queries_wait_for_the_put_that_is_being_published() {
    let pending = Fate {
        publishes: None,
        ..Fate::GOOD
    };
    let mut rig = Rig::small(Layout::Documented, Strategies::UPSTREAM);
    assert_eq!(rig.act(0, &like(0, pending)).0, []);
    assert_eq!(rig.act(0, &count(Stat::Likes)).0, []);
    let one = || Ok(Returns::Count(1));
    assert_eq!(rig.act(0, &Action::Settle).0, [(1, one()), (2, one())]);
}
