//! Tests nodes whose directories are lost or rolled back (spec 6.8).

use common::cases;
use concord_systems::causal::incarnation::{Incarnations, Member, TakeOverError};
use concord_systems::causal::strategy::Strategies;
use concord_systems::causal::{Change, Input, Node, Output, Profile, Record};
use proptest::prelude::*;

use crate::members::{A, B, C, ask, catch_up, create, fresh, greet, mailboxes};
use crate::workload::Cluster;

#[test]
fn writes_acknowledged_after_directory_loss_reach_all_peers() {
    let [mut a, mut b, mut c] = [fresh("a", 1), fresh("b", 2), fresh("c", 3)];
    ask(&mut a, create("before"));
    catch_up(&mut a, &mut b);
    catch_up(&mut a, &mut c);
    let mut a = fresh("a", 4);
    ask(&mut a, create("after"));
    assert_eq!(greet(&mut a, &mut b), Ok(Vec::new()));
    assert!(a.is_behind());
    let flushed = ask(&mut a, Input::Flush { peer: B });
    assert!(matches!(flushed, Output::Flushed(Ok(flushed)) if flushed.wire.is_empty()));
    greet(&mut a, &mut c).expect("all have answered");
    assert!(!a.is_behind());
    catch_up(&mut a, &mut b);
    catch_up(&mut a, &mut c);
    for member in [&a, &b, &c] {
        assert_eq!(mailboxes(member), ["after", "before"]);
        assert_eq!(member.state().record().clock.get(A), 2);
    }
}

#[test]
fn peer_missing_lost_messages_receives_a_state_transfer() {
    let [mut a, mut b, mut c] = [fresh("a", 1), fresh("b", 2), fresh("c", 3)];
    greet(&mut a, &mut c).expect("nothing is lost yet");
    ask(&mut a, create("before"));
    catch_up(&mut a, &mut b);
    ask(&mut b, create("of b"));
    catch_up(&mut b, &mut c);
    assert_eq!(mailboxes(&c), Vec::<String>::new(), "it waits for a");
    let mut a = fresh("a", 4);
    greet(&mut a, &mut c).expect("b is to answer, too");
    greet(&mut a, &mut b).expect("all have answered");
    assert!(a.greeting(C).holdings.is_some() && a.greeting(B).holdings.is_none());
    catch_up(&mut a, &mut c);
    assert!(a.greeting(C).holdings.is_none());
    assert_eq!(mailboxes(&c), ["before", "of b"]);
}

/// Covers nodes of a release without greetings.
#[test]
fn directory_loss_before_the_first_greeting_is_detected() {
    let [mut a, mut b, mut c] = [fresh("a", 1), fresh("b", 2), fresh("c", 3)];
    a.welcomed(B, None).expect("nothing is lost yet");
    ask(&mut a, create("before"));
    catch_up(&mut a, &mut b);
    // An intact directory is not mistaken for a lost one.
    assert!(
        !b.greeted(&a.greeting(B))
            .expect("it is of the group")
            .0
            .behind
    );
    let mut b = Member::new(b.state().clone(), Incarnations::new(3), 5);
    assert!(
        !b.greeted(&a.greeting(B))
            .expect("it is of the group")
            .0
            .behind
    );
    let mut b = Member::new(b.state().clone(), Incarnations::new(3), 6);
    let mut a = fresh("a", 4);
    ask(&mut a, create("after"));
    greet(&mut a, &mut b).expect("c is to answer, too");
    assert!(a.is_behind());
    greet(&mut a, &mut c).expect("all have answered");
    catch_up(&mut a, &mut b);
    assert_eq!(mailboxes(&b), ["after", "before"]);
}

#[test]
fn node_that_reused_sequence_numbers_stops() {
    let [mut a, mut b, mut c] = [fresh("a", 1), fresh("b", 2), fresh("c", 3)];
    ask(&mut a, create("before"));
    catch_up(&mut a, &mut c);
    // b never met the previous incarnation, so it cannot detect the loss.
    let mut a = fresh("a", 4);
    ask(&mut a, create("after"));
    catch_up(&mut a, &mut b);
    greet(&mut a, &mut c).expect("b is to answer, too");
    let refused = greet(&mut a, &mut b);
    assert_eq!(refused, Err(TakeOverError::Ambiguous { transferred: 1 }));
}

#[test]
fn old_incarnation_is_ignored_after_a_newer_one_greets() {
    let [mut a, mut b] = [fresh("a", 1), fresh("b", 2)];
    greet(&mut a, &mut b).expect("nothing is lost yet");
    assert!(b.is_speaking(A, 1) && !b.is_speaking(A, 0));
    let mut later = fresh("a", 4);
    let (welcome, _) = b.greeted(&later.greeting(B)).expect("it is of the group");
    assert!(welcome.behind && welcome.holdings.is_some());
    assert!(!b.is_speaking(A, 1) && !b.is_speaking(A, 4));
    // Late messages of the first incarnation change nothing.
    b.greeted(&a.greeting(B)).expect("it is of the group");
    later
        .welcomed(B, Some(&welcome))
        .expect("c is to answer, too");
    greet(&mut later, &mut fresh("c", 3)).expect("all have answered");
    greet(&mut later, &mut b).expect("nothing is lost any more");
    assert!(b.is_speaking(A, 4));
    b.greeted(&a.greeting(B)).expect("it is of the group");
    assert!(!b.is_speaking(A, 1));
}

proptest! {
    #![proptest_config(cases(64))]

    /// Joining the sets of two nodes gives the sets of a node that delivered the messages of both.
    #[test]
    fn joined_sets_equal_delivery_of_all_messages(seed in any::<u64>(), steps in prop::collection::vec((0_u16..3, any::<bool>()), 0..60)) {
        for profile in [Profile::Text, Profile::Framed] {
            let mut cluster = Cluster::new(seed, profile, 3);
            for (node, submits) in &steps {
                if *submits {
                    cluster.submit(Node(*node));
                } else {
                    cluster.deliver(Node(*node));
                }
            }
            let (one, other) = (cluster.record(A), cluster.record(B));
            let joined = one.payload.joined(&one.clock, &other.payload, &other.clock);
            let mut clock = one.clock.clone();
            clock.merge(&other.clock);
            let zero = concord_systems::causal::Clock::zero(3);
            let mut all = Record::new(zero, A);
            for message in cluster.messages() {
                if message.seq() <= clock.get(message.sender) {
                    all.change(&Change::Delivered(message.clone()), &Strategies::CORRECT);
                }
            }
            prop_assert_eq!(&all.clock, &clock);
            prop_assert_eq!(&*all.payload, &joined);
        }
    }
}
