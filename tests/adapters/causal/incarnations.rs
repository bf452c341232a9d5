//! Tests state transfers between nodes with a directory (spec 6.8).

use concord_adapters::causal::{Durable, Relief};
use concord_systems::causal::incarnation::{Greeting, Member};
use concord_systems::causal::{Input, Output};

use super::files::Sim;
use super::members::{B, C, ask, catch_up, create, fresh, greet, mailboxes, settings};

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
