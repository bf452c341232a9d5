//! Tests how the reference core adopts the state of its peers, as the traces of storage format 2 record it (spec 6.8).

use bytes::Bytes;
use common::cases;
use concord_base::machine::Machine as _;
use concord_causal::replay::{
    Change, Disk, Holdings, Input, Profile, Record, Rejoin, Request, State, Strategies,
    TakeOverError,
};
use concord_causal::{Clock, FramedRequest, Node};
use proptest::prelude::*;

use crate::driver::settings;
use crate::workload::Cluster;

const A: Node = Node(0);
const B: Node = Node(1);
const C: Node = Node(2);

/// Returns a member of the group a, b, c with a new directory.
fn fresh(me: Node) -> State {
    let settings = settings(Profile::Framed, &["a", "b", "c"], me.0);
    let disk = Disk::new(&settings);
    let recovered = State::recover(settings.into(), disk, &mut Vec::new());
    recovered.expect("it is new").0
}

/// Returns the records of a member's first two messages.
fn records(member: Node) -> Vec<Bytes> {
    let mut state = fresh(member);
    for mailbox in ["one", "two"] {
        let request = FramedRequest::Create {
            user: "u".into(),
            mailbox: format!("{mailbox} of {}", member.0).into(),
            tag: "t".into(),
        };
        state.step(Input::Submit(Request::Framed(request)), &mut Vec::new());
    }
    state
        .unconfirmed()
        .map(|entry| entry.record.clone())
        .collect()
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

#[test]
fn take_over_delivers_all_deliverable_peer_messages() {
    let (own, of_c) = (records(A), records(C));
    let peers = vec![
        (B, holding(&[&own[1], &of_c[1]])),
        (C, holding(&[&of_c[1], &own[0]])),
    ];
    let state = fresh(A).rejoined(&Rejoin::TakeOver { peers, common: 0 });
    let state = state.expect("no own message waits");
    let sets = state
        .record()
        .payload
        .user(&"u".into())
        .expect("u has mailboxes");
    assert_eq!(
        Vec::from_iter(sets.structure.values()),
        ["one of 0", "two of 0"]
    );
    assert_eq!(state.record().clock.entries(), [2, 0, 0]);
    assert_eq!(waiting(&state), [&of_c[1]]);
}

#[test]
fn own_messages_that_cannot_be_restored_are_an_error() {
    let lost = fresh(A);
    let peers = vec![(B, holding(&[&records(A)[1]]))];
    let result = lost.rejoined(&Rejoin::TakeOver { peers, common: 0 });
    assert_eq!(result, Err(TakeOverError::Missing { seq: 2 }));
    let clock = [("a".to_owned(), 1)].into();
    let holdings = Holdings {
        clock,
        ..Holdings::default()
    }
    .to_bytes();
    let result = lost.rejoined(&Rejoin::Join { holdings });
    assert_eq!(result, Err(TakeOverError::Missing { seq: 1 }));
}

#[test]
fn join_keeps_the_waiting_messages_of_others() {
    let (own, of_c) = (records(A), records(C));
    let holdings = holding(&[&own[0], &of_c[1]]);
    let state = fresh(A).rejoined(&Rejoin::Join { holdings });
    assert_eq!(waiting(&state.expect("it is of the group")), [&of_c[1]]);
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
            let zero = Clock::zero(3);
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
