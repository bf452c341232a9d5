//! The replica that nodes run (spec 6.9), with more operations and faults than its models have.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod group;
mod transfers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use common::{full, seed, sized, soak};
use concord_systems::causal::replica::{BACKLOG, MessageId, Replica, Store, Update};
use concord_systems::causal::{Clock, FramedRequest, Name, Node, Settings, SubmitError};
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use group::{NAMES, create, exchange, settings, start};

/// Draws from two mailboxes and two tags, so that operations conflict.
fn random_request(rng: &mut ChaCha8Rng) -> FramedRequest {
    let mut name = |names: [&str; 2]| Name::new(names[rng.random_range(0..2)]);
    let (user, mailbox) = (Name::new("u"), name(["M", "N"]));
    let (tag, add_tag) = (name(["s", "t"]), name(["s", "t"]));
    let content = Bytes::from(rng.random::<[u8; 4]>().to_vec());
    match rng.random_range(0..8) {
        0 | 1 => FramedRequest::Create { user, mailbox, tag },
        2 => FramedRequest::Delete { user, mailbox },
        3 => FramedRequest::Expunge {
            user,
            mailbox,
            rmv_tag: tag,
            add_tag,
        },
        4 => FramedRequest::Store {
            user,
            mailbox,
            rmv_tag: tag,
            add_tag,
            content,
        },
        _ => FramedRequest::Append {
            user,
            mailbox,
            tag,
            content,
        },
    }
}

/// A mailbox, a tag, and the message that added them.
type Element = (Name, Name, MessageId);

fn elements(store: &Store) -> BTreeSet<Element> {
    let pairs = store.set(&"u".into()).iter();
    let dots = pairs.flat_map(|(pair, dots)| dots.keys().map(move |id| (pair, id)));
    dots.map(|(pair, id)| (pair.value.clone(), pair.tag.clone(), *id))
        .collect()
}

/// The elements that each message added and removed at its sender.
#[derive(Default)]
struct Oracle(BTreeMap<MessageId, [BTreeSet<Element>; 2]>);

impl Oracle {
    fn submit(&mut self, replica: &mut Replica, request: &FramedRequest) {
        let before = elements(replica.store());
        if replica.submit(request).is_err() {
            return;
        }
        let after = elements(replica.store());
        let origin = (replica.settings().me, replica.incarnation());
        let mut heads = replica.store().heads().iter();
        let id = *heads
            .find(|it| (it.member, it.incarnation) == origin)
            .unwrap();
        let effect = [&after - &before, &before - &after];
        assert_eq!(self.0.insert(id, effect), None, "{id:?} is reused");
    }

    #[track_caller]
    fn check(&self, store: &Store, seed: u64) {
        let delivered = self.0.iter().filter(|(id, _)| store.contains(**id));
        let [added, removed]: [BTreeSet<Element>; 2] = [0, 1].map(|side| {
            delivered
                .clone()
                .flat_map(|(_, it)| it[side].clone())
                .collect()
        });
        assert!(
            removed.is_subset(&added),
            "seed {seed}: a removal overtook its addition"
        );
        assert_eq!(elements(store), &added - &removed, "seed {seed}");
        let count: u64 = store.clock().entries().iter().sum();
        assert_eq!(count, delivered.count() as u64, "seed {seed}");
    }
}

/// Two processes run under the name `a`. Any update may arrive at any time, also at a later incarnation.
#[test]
fn replicas_converge_after_restores_clones_and_stale_updates() {
    let (mut forks, mut snapshots) = (0, 0);
    for seed in (seed()..).take(sized(15, 150, 20_000) as usize) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let names = ["a", "b", "c", "a"];
        let mut replicas = [0, 1, 2, 3].map(|at| start(names[at], None, 1 + at as u64));
        let mut backups: [Vec<Store>; 3] = Default::default();
        let (mut oracle, mut in_flight) = (Oracle::default(), Vec::<(Node, Update)>::new());
        for incarnation in 10..130 {
            let at = rng.random_range(0..4);
            let (replica, me) = (&mut replicas[at], Node(at as u16 % 3));
            match rng.random_range(0..20) {
                0..6 => oracle.submit(replica, &random_request(&mut rng)),
                6 => backups[me.index()].push(replica.store().clone()),
                7 => *replica = start(names[at], backups[me.index()].choose(&mut rng), incarnation),
                8 => *replica = start(names[at], Some(replica.store()), incarnation),
                9..12 => {
                    let peer = Node((me.0 + rng.random_range(1..3)) % 3);
                    in_flight.push((peer, replica.offer(peer)));
                }
                _ => {
                    let arrivals = in_flight.iter().rev().filter(|(to, _)| *to == me);
                    let Some((_, update)) = arrivals
                        .take(4)
                        .collect::<Vec<_>>()
                        .choose(&mut rng)
                        .copied()
                    else {
                        continue;
                    };
                    let from = update.peer(replica.settings()).unwrap();
                    snapshots += u64::from(update.has_snapshot());
                    let (_, answer) = replica.receive(update.clone()).unwrap();
                    in_flight.extend(answer.map(|answer| (from, answer)));
                }
            }
            oracle.check(replica.store(), seed);
        }
        let survivors = replicas.each_ref().map(|it| it.store().heads().to_vec());
        // Only b is dialed.
        for at in [0, 2, 3, 0, 2, 3, 0, 2] {
            let [dialer, b] = replicas.get_disjoint_mut([at, 1]).unwrap();
            exchange(dialer, b);
        }
        for store in replicas.iter().map(Replica::store) {
            oracle.check(store, seed);
            assert_eq!(store.sets(), replicas[1].store().sets(), "seed {seed}");
            assert!(
                survivors.iter().flatten().all(|id| store.contains(*id)),
                "seed {seed}"
            );
        }
        forks += u64::from(!replicas[1].store().is_linear());
    }
    assert!(
        forks > full(10, 100) && snapshots > full(3, 30),
        "{forks} forks, {snapshots} snapshots"
    );
}

/// Member `c` is away throughout. Sizes only grow by the width of a sequence number.
#[test]
fn clocks_and_messages_stay_bounded_over_restarts_and_restores() {
    for restores in [false, true] {
        let (mut a, mut b) = (start("a", None, 1), start("b", None, 1));
        let mut sizes = Vec::new();
        for round in 1..=sized(60, 300, 1_000) {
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
    for _ in 0..soak(3_000, 1_000_000) {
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
