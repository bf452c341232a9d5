//! The replica that nodes run (spec 6.9), at larger sizes than its models have.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod group;
mod transfers;

use std::sync::Arc;

use common::{seed, sized};
use concord_causal::replica::{BACKLOG, Replica, Store, Update};
use concord_causal::{Clock, FramedRequest, Node, Settings, SubmitError};
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use group::{NAMES, create, exchange, settings, start};

/// Member `c` is away throughout. Sizes only grow by the width of a sequence number.
#[test]
fn clocks_and_messages_stay_bounded_over_restarts_and_restores() {
    for restores in [false, true] {
        let (mut a, mut b) = (start("a", None, 1), start("b", None, 1));
        let mut sizes = Vec::new();
        for round in 1..=sized(60, 300) {
            let backup = a.store().clone();
            if restores {
                a.submit(&create(&format!("lost {round}"))).unwrap();
                exchange(&mut a, &mut b);
            }
            a = start("a", Some(&backup), u64::MAX - round);
            let (submitted, _) = a.submit(&create(&format!("{round:04}"))).unwrap();
            exchange(&mut a, &mut b);
            exchange(&mut b, &mut a);
            let heartbeat = a.offer(Node(1)).to_bytes().len();
            sizes.push([a.store().heads().len(), submitted.wire.len(), heartbeat]);
        }
        let (early, late) = (sizes[9], sizes[sizes.len() - 1]);
        let rounds = sizes.len();
        println!(
            "restores {restores}: [heads, message bytes, heartbeat bytes] {early:?} after 10, {late:?} after {rounds}"
        );
        assert_eq!(early[0], late[0]);
        assert!(late[1] <= early[1] + 5 && late[2] <= early[2] + 5);
        let mut c = start("c", None, 1);
        exchange(&mut c, &mut b);
        assert_eq!(
            c.store().set(&"u".into()).len(),
            rounds << u8::from(restores)
        );
    }
}

#[test]
fn group_needs_two_distinct_legal_names() {
    use concord_causal::{Group, GroupError};
    let refusal = |names: &[&str]| Group::new(names.iter().map(|name| (*name).into())).err();
    assert_eq!(refusal(&["a"]), Some(GroupError::Size(1)));
    assert_eq!(
        refusal(&["a", "b", "a"]),
        Some(GroupError::Twice("a".into()))
    );
    assert_eq!(
        refusal(&["a", "b;"]),
        Some(GroupError::Illegal("b;".into()))
    );
}

#[test]
fn restarts_and_relays_need_no_snapshot() {
    let [mut a, mut b, mut c] = NAMES.map(|name| start(name, None, 1));
    let mut updates = Vec::new();
    for round in 2..8 {
        a = start("a", Some(a.store()), round);
        a.submit(&create(&format!("a{round}"))).unwrap();
        c.submit(&create(&format!("c{round}"))).unwrap();
        updates.extend(exchange(&mut a, &mut b));
        updates.extend(exchange(&mut c, &mut b));
    }
    assert!(!updates.iter().any(Update::has_snapshot));
    assert_eq!(c.store().clock().entries(), [6, 0, 6]);
}

#[test]
fn stale_request_does_not_trigger_a_snapshot() {
    let [mut a, mut b, mut c] = NAMES.map(|name| start(name, None, 1));
    let overtaken = b.offer(Node(0));
    a.submit(&create("M")).unwrap();
    exchange(&mut a, &mut b);
    exchange(&mut a, &mut c);
    assert!(!a.receive(overtaken).unwrap().1.unwrap().has_snapshot());
    let restored = start("b", None, 2).offer(Node(0));
    assert!(a.receive(restored).unwrap().1.unwrap().has_snapshot());
}

#[test]
fn a_peer_beyond_the_backlog_gets_a_snapshot() {
    let [mut a, mut b, mut c] = NAMES.map(|name| start(name, None, 1));
    a.submit(&create("M")).unwrap();
    let mut late = Vec::new();
    for tag in ["1", "2", "3"] {
        let append = FramedRequest::Append {
            user: "u".into(),
            mailbox: "M".into(),
            tag: tag.into(),
            content: vec![7; BACKLOG / 3].into(),
        };
        assert!(!a.store().is_late(a.settings(), Node(2)));
        late.push(a.submit(&append).unwrap().1.late);
        let offer = a.offer(Node(1));
        assert!(!offer.messages().is_empty());
        a.receive(b.receive(offer).unwrap().1.unwrap()).unwrap();
    }
    assert_eq!(late, [vec![], vec![], vec![Node(2)]]);
    assert!(a.store().is_late(a.settings(), Node(2)));
    assert_eq!(a.store().unconfirmed(a.settings()), [0; 0]);
    let reply = a.receive(c.offer(Node(0))).unwrap().1.unwrap();
    assert!(reply.has_snapshot());
    c.receive(reply).unwrap();
    assert!(c.store().sets() == a.store().sets());
}

#[test]
fn submit_after_the_maximum_sequence_number_overflows() {
    let largest = u64::from(u32::MAX);
    let settings = Arc::new(Settings {
        initial: Clock::from_entries([largest - 1, 0, 0]),
        ..Settings::clone(&settings("a"))
    });
    let store = Store::initial(&settings).unwrap();
    let mut a = Replica::new(settings, store, 1);
    assert_eq!(a.submit(&create("M")).unwrap().0.seq, largest);
    assert_eq!(
        a.submit(&create("N")),
        Err(SubmitError::ClockOverflow(largest))
    );
}

/// Journals and checkpoints still hold the reports that were stored for peers of storage format 2.
#[test]
fn report_with_the_field_legacy_is_applied() {
    let head = [0x12, 5, 0x0a, 1, b'b', 0x18, 1];
    let legacy = [0x21, 7, 0, 0, 0, 0, 0, 0, 0];
    let report = [&[0x0a, 1, b'b'][..], &head, &legacy].concat();
    let update = [&[0x12, report.len() as u8][..], &report].concat();
    let mut a = start("a", None, 1);
    a.apply(Update::from_bytes(&update.into()).unwrap())
        .unwrap();
    assert!(a.store().is_behind(Node(1)));
}

#[test]
fn corrupt_update_is_applied_atomically_or_rejected() {
    let seed = seed();
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let [mut a, mut b, mut c] = NAMES.map(|name| start(name, None, 1));
    let mut updates = Vec::new();
    for round in 2..5 {
        for peer in [&mut b, &mut c] {
            a.submit(&create(&format!("{round}{}", updates.len())))
                .unwrap();
            updates.extend(exchange(&mut a, peer));
        }
        a = start("a", None, round);
    }
    updates.retain(|it| it.has_snapshot() || !it.messages().is_empty());
    let (mut accepted, mut rejected) = (0, 0);
    for _ in 0..sized(3_000, 12_000) {
        let mut bytes = updates.choose(&mut rng).unwrap().to_bytes().to_vec();
        let at = rng.random_range(0..bytes.len());
        bytes[at] = [0, 1, 2, b'a', b'b', rng.random()][rng.random_range(0..6)];
        let mut target = c.clone();
        match Update::from_bytes(&bytes.into()).and_then(|it| target.receive(it)) {
            Ok(_) => {
                accepted += 1;
                let _ = target.submit(&create("after"));
                assert_eq!(
                    start("c", Some(target.store()), 9).store(),
                    target.store(),
                    "seed {seed}"
                );
            }
            Err(_) => {
                rejected += 1;
                assert_eq!(target, c, "seed {seed}");
            }
        }
    }
    assert!(
        accepted > 100 && rejected > 100,
        "{accepted} accepted, {rejected} rejected"
    );
}
