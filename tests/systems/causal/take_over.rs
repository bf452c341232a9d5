//! Tests the individual rules by which a member greets, falls behind and takes over (spec 6.8).

use bytes::Bytes;
use concord_systems::causal::incarnation::{
    Holdings, Incarnations, Member, Rejoin, Save, TakeOverError, Welcome,
};
use concord_systems::causal::{Applied, Clock, Input, Output, State};

use crate::members::{A, B, C, ask, catch_up, create, fresh, greet, mailboxes};

/// Returns the records of a member's first two messages.
fn records(name: &str) -> Vec<Bytes> {
    let mut member = fresh(name, 1);
    for mailbox in ["one", "two"] {
        ask(&mut member, create(&format!("{name} {mailbox}")));
    }
    let sent = member.state().unconfirmed();
    sent.map(|entry| entry.record.clone()).collect()
}

/// Returns the holdings of a peer that has received these records and delivered nothing.
fn holding(log: &[&Bytes]) -> Bytes {
    let log = log.iter().copied().cloned().collect();
    Holdings {
        log,
        ..Holdings::default()
    }
    .to_bytes()
}

fn waiting(state: &State) -> Vec<&Bytes> {
    state.received().map(|entry| &entry.record).collect()
}

/// Returns a member that was told that it is behind.
fn behind(name: &str) -> Member {
    let mut member = fresh(name, 9);
    let welcome = Welcome {
        behind: true,
        ..Welcome::default()
    };
    assert_eq!(member.welcomed(C, Some(&welcome)), Ok(Vec::new()));
    member
}

/// Transfers the messages of `from` to member b, which does not apply them.
fn transfer(from: &mut Member, b: &mut Member) {
    let Output::Flushed(Ok(flushed)) = ask(from, Input::Flush { peer: B }) else {
        panic!("b is a peer");
    };
    for wire in flushed.wire {
        ask(b, Input::Receive { wire });
    }
}

#[test]
fn take_over_delivers_all_deliverable_peer_messages() {
    let (own, of_c) = (records("a"), records("c"));
    let peers = vec![
        (B, holding(&[&own[1], &of_c[1]])),
        (C, holding(&[&of_c[1], &own[0]])),
    ];
    let state = fresh("a", 2)
        .state()
        .rejoined(&Rejoin::TakeOver { peers, common: 0 });
    let member = Member::new(
        state.expect("no own message waits"),
        Incarnations::new(3),
        3,
    );
    assert_eq!(mailboxes(&member), ["a one", "a two"]);
    assert_eq!(member.state().record().clock.entries(), [2, 0, 0]);
    assert_eq!(waiting(member.state()), [&of_c[1]]);
}

#[test]
fn own_messages_that_cannot_be_restored_are_an_error() {
    let lost = fresh("a", 2);
    let peers = vec![(B, holding(&[&records("a")[1]]))];
    let result = lost
        .state()
        .rejoined(&Rejoin::TakeOver { peers, common: 0 });
    assert_eq!(result, Err(TakeOverError::Missing { seq: 2 }));
    let clock = [("a".to_owned(), 1)].into();
    let holdings = Holdings {
        clock,
        ..Holdings::default()
    }
    .to_bytes();
    let result = lost.state().rejoined(&Rejoin::Join { holdings });
    assert_eq!(result, Err(TakeOverError::Missing { seq: 1 }));
}

#[test]
fn join_keeps_the_waiting_messages_of_others() {
    let (own, of_c) = (records("a"), records("c"));
    let holdings = holding(&[&own[0], &of_c[1]]);
    let state = fresh("a", 2).state().rejoined(&Rejoin::Join { holdings });
    assert_eq!(waiting(&state.expect("it is of the group")), [&of_c[1]]);
}

#[test]
fn member_that_is_behind_stores_but_does_not_deliver() {
    let (mut a, mut b) = (fresh("a", 1), behind("b"));
    ask(&mut a, create("one"));
    transfer(&mut a, &mut b);
    let nothing = Applied {
        applied: Vec::new(),
        purged: 0,
        log: 1,
        clock: Clock::zero(3),
    };
    assert_eq!(
        ask(&mut b, Input::Apply { limit: None }),
        Output::Applied(Ok(nothing))
    );
    let to_itself = ask(&mut b, Input::Flush { peer: B });
    assert!(
        matches!(to_itself, Output::Flushed(Err(_))),
        "{to_itself:?}"
    );
}

#[test]
fn undelivered_message_of_an_old_incarnation_marks_its_sender_behind() {
    let (mut a, mut b) = (fresh("a", 1), fresh("b", 2));
    ask(&mut a, create("one"));
    transfer(&mut a, &mut b);
    for (name, is_behind) in [("c", false), ("a", true)] {
        let mut lost = fresh(name, 3);
        greet(&mut lost, &mut b).expect("one peer has not answered yet");
        assert_eq!(lost.is_behind(), is_behind, "{name}");
    }
}

#[test]
fn only_the_first_member_starts_fresh_if_all_are_behind() {
    let empty_handed = Welcome {
        empty_handed: true,
        ..Welcome::default()
    };
    for (name, peer, stays_behind) in [("a", B, false), ("b", A, true)] {
        let mut member = behind(name);
        assert!(member.must_greet(C), "c has not said what it holds");
        for peer in [peer, C] {
            assert_eq!(member.welcomed(peer, Some(&empty_handed)), Ok(Vec::new()));
        }
        assert_eq!(member.is_behind(), stays_behind, "{name}");
        assert!(member.has_news(peer) || !stays_behind);
    }
}

#[test]
fn older_release_counts_as_a_welcome_but_cannot_hand_over() {
    let mut a = fresh("a", 1);
    assert_eq!(a.welcomed(B, None), Ok(vec![Save::Incarnations]));
    assert_eq!(a.welcomed(C, None), Ok(Vec::new()));
    assert!(!a.must_greet(B) && !a.has_news(B));
    let peer = "b".into();
    assert_eq!(
        behind("a").welcomed(B, None),
        Err(TakeOverError::OlderRelease { peer })
    );
}

#[test]
fn has_news_covers_greetings_unconfirmed_messages_and_owed_state() {
    let (mut a, mut b) = (fresh("a", 1), fresh("b", 2));
    let changes: [fn(&mut Member); 3] = [
        |_| {},
        |a| drop(ask(a, create("one"))),
        |a| assert!(a.owe(B)),
    ];
    for change in changes {
        change(&mut a);
        assert!(a.has_news(B));
        catch_up(&mut a, &mut b);
        assert!(!a.has_news(B));
    }
}

#[test]
fn state_that_was_handed_over_counts_as_transferred() {
    let (mut a, mut b) = (fresh("a", 1), fresh("b", 2));
    greet(&mut a, &mut b).expect("nothing is lost");
    ask(&mut a, create("one"));
    assert!(a.owe(B));
    assert_eq!(a.greeting(C).given, 0);
    greet(&mut a, &mut b).expect("nothing is lost");
    assert_eq!(a.greeting(C).given, 1);
}

#[test]
fn every_peer_is_greeted_again_after_a_take_over() {
    let (mut b, mut c) = (fresh("b", 2), fresh("c", 3));
    greet(&mut fresh("a", 1), &mut c).expect("nothing is lost yet");
    let mut a = fresh("a", 4);
    greet(&mut a, &mut b).expect("b knows of no earlier life");
    assert!(!a.must_greet(B));
    greet(&mut a, &mut c).expect("b has not handed over yet");
    greet(&mut a, &mut b).expect("all have answered");
    assert!(!a.is_behind());
    for peer in [B, C] {
        assert!(a.must_greet(peer) && a.has_news(peer), "{peer:?}");
    }
}

#[test]
fn common_advances_only_after_a_welcomed_incarnation() {
    let mut a = fresh("a", 1);
    let restart = |a: &Member, incarnations| Member::new(a.state().clone(), incarnations, 2);
    ask(&mut a, create("one"));
    let common = |a: &Member| restart(a, a.incarnations().clone()).incarnations().common;
    assert_eq!(common(&a), 0);
    greet(&mut a, &mut fresh("b", 3)).expect("nothing is lost");
    assert_eq!(common(&a), 1);
    // A directory without incarnations is from before greetings, when any message may have been transferred.
    assert_eq!(restart(&a, Incarnations::new(3)).incarnations().common, 1);
}

#[test]
fn last_64_incarnations_are_remembered() {
    let mut a = fresh("a", 1);
    for life in 2..=70 {
        a = Member::new(a.state().clone(), a.incarnations().clone(), life);
    }
    assert_eq!(a.incarnations().own, Vec::from_iter(7..=70));
    // Peers name incarnations that the directory lost. Each is recorded once, and 0 means none.
    for met in [[99, 99], [0, 99], [8, 99]] {
        let mut a = a.clone();
        for (peer, met) in [B, C].into_iter().zip(met) {
            let holdings = Some(Holdings::default());
            let welcome = Welcome {
                met,
                behind: true,
                holdings,
                ..Welcome::default()
            };
            a.welcomed(peer, Some(&welcome)).expect("it sent nothing");
        }
        assert_eq!(
            a.incarnations().own,
            Vec::from_iter((8..70).chain([99, 70]))
        );
    }
}

#[test]
fn incarnations_of_another_group_size_are_invalid() {
    let mut all = [(); 3].map(|()| Incarnations::new(3));
    all[1].met.pop();
    all[2].owed.pop();
    assert_eq!(all.map(|it| it.fits(3)), [true, false, false]);
}
