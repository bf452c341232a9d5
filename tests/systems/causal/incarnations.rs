//! Tests nodes whose directories are lost or rolled back (spec 6.8).

use crate::workload::Cluster;
use common::cases;
use concord_adapters::causal::{Durable, Relief};
use concord_systems::causal::incarnation::{Greeting, Incarnations, Member, Save, TakeOverError};
use concord_systems::causal::strategy::Strategies;
use concord_systems::causal::{
    Change, Disk, FramedRequest, Input, Node, Output, Profile, Record, Request, State,
};
use concord_systems::machine::Machine as _;
use proptest::prelude::*;

use crate::files::{Sim, settings};

pub(crate) const A: Node = Node(0);
pub(crate) const B: Node = Node(1);
pub(crate) const C: Node = Node(2);

/// Returns a member with a new directory.
pub(crate) fn fresh(name: &str, incarnation: u64) -> Member {
    let settings = settings(name);
    let disk = Disk::new(&settings);
    let (state, _) = State::recover(settings, disk, &mut Vec::new()).expect("it is new");
    Member::new(state, Incarnations::new(3), incarnation)
}

pub(crate) fn create(mailbox: &str) -> Input {
    Input::Submit(Request::Framed(FramedRequest::Create {
        user: "u".into(),
        mailbox: mailbox.into(),
        tag: "t".into(),
    }))
}

pub(crate) fn ask(member: &mut Member, input: Input) -> Output {
    let mut outputs = Vec::new();
    member.step(input, &mut outputs);
    outputs.pop().expect("a node answers every input")
}

fn node_of(member: &Member) -> Node {
    member.state().settings().me
}

/// Lets `from` greet `to` and process the reply.
pub(crate) fn greet(from: &mut Member, to: &mut Member) -> Result<Vec<Save>, TakeOverError> {
    let peer = node_of(to);
    let (welcome, _) = to.greeted(&from.greeting(peer))?;
    from.welcomed(peer, Some(&welcome))
}

/// Transfers all pending messages from `from` to `to`, and applies them.
pub(crate) fn catch_up(from: &mut Member, to: &mut Member) {
    let peer = node_of(to);
    if from.must_greet(peer) {
        greet(from, to).expect("nobody lost anything for good");
    }
    let Output::Flushed(Ok(flushed)) = ask(from, Input::Flush { peer }) else {
        panic!("{peer:?} is a peer");
    };
    for wire in flushed.wire {
        let received = ask(to, Input::Receive { wire });
        assert!(matches!(received, Output::Received(Ok(_))), "{received:?}");
    }
    ask(to, Input::Apply { limit: None });
    let acked = ask(
        from,
        Input::Ack {
            peer,
            seq: flushed.upto,
        },
    );
    assert!(matches!(acked, Output::Acked(Ok(_))), "{acked:?}");
}

pub(crate) fn mailboxes(member: &Member) -> Vec<String> {
    let sets = member.state().record().payload.user(&"u".into());
    let names = sets.into_iter().flat_map(|sets| sets.structure.values());
    names.map(ToString::to_string).collect()
}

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

#[test]
fn long_absent_peer_receives_a_state_transfer() {
    let [mut a, mut b] = ["a", "b"].map(|name| {
        let opened = Durable::open(Sim::default(), settings(name), None);
        opened.expect("it is new")
    });
    let step = |node: &mut Durable<Sim>, input| node.step(input).expect("no write fails");
    step(&mut a, create("first"));
    assert_eq!(a.relieve(1 << 20).expect("no write fails"), Relief::NotDue);
    let stuck = a.relieve(8).expect("no write fails");
    assert!(
        matches!(&stuck, Relief::Impossible { peer, .. } if peer == "b"),
        "{stuck:?}"
    );
    let mut c = Durable::open(Sim::default(), settings("c"), None).expect("it is new");
    for (peer, other) in [(B, &mut b), (C, &mut c)] {
        let welcome = other
            .greeted(&a.member().greeting(peer))
            .expect("no write fails");
        a.welcomed(peer, Some(&welcome)).expect("no write fails");
    }
    let relief = a.relieve(8).expect("no write fails");
    assert_eq!(relief, Relief::Given(vec!["b".into(), "c".into()]));
    assert_eq!(a.state().unconfirmed().count(), 0);
    let greeting = a.member().greeting(B);
    assert!(a.member().must_greet(B) && greeting.holdings.is_some());
    let welcome = b.greeted(&greeting).expect("no write fails");
    a.welcomed(B, Some(&welcome)).expect("no write fails");
    assert!(!a.member().must_greet(B));
    assert_eq!(b.state().record().payload, a.state().record().payload);
}

/// The receive log of `b` has a gap in its record numbers at the join, and the first of its two entries is delivered next.
#[test]
fn deliveries_after_a_join_remove_their_own_entries() {
    let directory = Sim::default();
    let open = || Durable::open(directory.clone(), settings("b"), None).expect("it is intact");
    let [mut a, mut c] = [fresh("a", 1), fresh("c", 3)];
    let mut b = open();
    let last_message = |c: &mut Member, mailbox| match ask(c, create(mailbox)) {
        Output::Submitted(Ok(submitted)) => submitted.wire,
        other => panic!("{other:?}"),
    };
    let first = last_message(&mut c, "c1");
    ask(&mut a, create("a1"));
    catch_up(&mut a, &mut c);
    let [second, third, fourth] = ["c2", "c3", "c4"].map(|name| last_message(&mut c, name));
    let receive = |b: &mut Durable<Sim>, wires: Vec<_>| {
        let inputs = wires.into_iter().map(|wire| Input::Receive { wire });
        for input in inputs.chain([Input::Apply { limit: None }]) {
            b.step(input).expect("no write fails");
        }
    };
    receive(&mut b, vec![first, second, fourth]);

    greet(&mut a, &mut fresh("b", 2)).expect("nothing is lost");
    assert!(a.owe(B));
    let greeting = Greeting {
        met: 0,
        ..a.greeting(B)
    };
    assert!(b.greeted(&greeting).expect("no write fails").took_over);
    receive(&mut b, Vec::new());
    assert_eq!(mailboxes(b.member()), ["a1", "c1", "c2"]);

    let mut b = open();
    receive(&mut b, vec![third]);
    assert_eq!(mailboxes(b.member()), ["a1", "c1", "c2", "c3", "c4"]);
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
