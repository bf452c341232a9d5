//! Fuzzing of public parsers, with a limit on allocation.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io::Cursor;
use std::sync::Arc;

use bytes::Bytes;
use concord::models::SYSTEMS;
use concord::systems::causal::replica::{Replica, Store, Update};
use concord::systems::causal::{FramedRequest, Group, Name, Node, Settings, framed};
use concord::systems::counter::keys::counter_of;
use concord::systems::counter::{DataKey, Generation};
use concord::systems::replay::{Outcome, Reference};
use fuzzer::Fuzzer;

fn fuzzer(samples: impl IntoIterator<Item: AsRef<[u8]>>) -> Fuzzer {
    Fuzzer::new(samples).metered(|call| allocation_counter::measure(call).bytes_max)
}

#[test]
#[should_panic(expected = "bytes allocated")]
fn allocation_from_an_untrusted_length_is_detected() {
    fuzzer([b"\0\0\0\x01x"]).run(|bytes| {
        let length = bytes.first_chunk().map(|it| u32::from_be_bytes(*it));
        length.is_some_and(|it| Vec::<u8>::with_capacity(it.min(1 << 24) as usize).is_empty())
    });
}

#[test]
fn fuzz_traces_of_every_system() {
    for system in SYSTEMS {
        let (root, name) = (env!("CARGO_MANIFEST_DIR"), system.name);
        let sample = std::fs::read(format!("{root}/tests/{name}/traces/{name}-sample.jsonl"));
        fuzzer([sample.unwrap()]).rounds(150).run(|bytes| {
            (system.replay)(&mut Cursor::new(bytes), Reference::Upstream)
                .is_ok_and(|it| matches!(it.outcome, Outcome::Conforms))
        });
    }
}

#[test]
fn fuzz_counter_keys() {
    let generation = "0a".repeat(16);
    fuzzer([&generation]).run_text(|text| {
        Generation::parse(text)
            .map(|it| assert_eq!(it.to_string(), text))
            .is_some()
    });
    fuzzer([format!("/STATS/incr/a/../é/./b/node/{generation}")]).run_text(|text| {
        counter_of(text)
            .map(|(_, key)| assert_eq!(DataKey::new(key.as_str()), key))
            .is_some()
    });
}

fn replica(member: u16, incarnation: u64) -> Replica {
    let settings = Arc::new(Settings::new(
        Group::new(["a", "b"].map(Name::new)).unwrap(),
        Node(member),
    ));
    Replica::new(settings.clone(), Store::new(&settings), incarnation)
}

fn create(mailbox: &str) -> FramedRequest {
    FramedRequest::Create {
        user: "u".into(),
        mailbox: mailbox.into(),
        tag: "t".into(),
    }
}

/// Runs an exchange, and returns each encoded update with its receiver as it was before.
fn exchange(one: &mut Replica, other: &mut Replica) -> Vec<(Bytes, Replica)> {
    let mut next = Some(one.offer(other.settings().me));
    let mut updates = Vec::new();
    while let Some(update) = next {
        let receiver = if update.is_request() {
            &mut *other
        } else {
            &mut *one
        };
        updates.push((update.to_bytes(), receiver.clone()));
        next = receiver.receive(update).unwrap().1;
    }
    updates
}

/// Asserts that a replica is usable, and that its checkpoint can be read.
fn assert_usable(mut replica: Replica) {
    let _ = replica.submit(&create("after"));
    let (settings, store) = (replica.settings(), replica.store());
    for peer in settings.group.peers(settings.me) {
        replica.offer(peer);
        store.acked(settings, peer);
    }
    store.unconfirmed(settings);
    let read = Store::from_bytes(settings, &store.to_bytes(settings).into());
    assert_eq!(read.as_ref(), Ok(store));
}

#[test]
fn fuzz_causal_updates() {
    let (mut a, mut b) = (replica(0, 1), replica(1, 1));
    a.submit(&create("one")).unwrap();
    let mut updates = exchange(&mut a, &mut b);
    updates.extend(exchange(&mut a, &mut replica(1, 2)));
    let has_snapshot = |bytes| Update::from_bytes(bytes).unwrap().has_snapshot();
    assert!(updates.iter().any(|(bytes, _)| has_snapshot(bytes)));
    for (sample, before) in updates {
        fuzzer([sample]).rounds(300).run(|bytes| {
            let Ok(update) = Update::from_bytes(&Bytes::copy_from_slice(bytes)) else {
                return false;
            };
            assert_eq!(Update::from_bytes(&update.to_bytes()).as_ref(), Ok(&update));
            let mut receiver = before.clone();
            let is_accepted = receiver.receive(update).is_ok();
            match is_accepted {
                true => assert_usable(receiver),
                false => assert_eq!(receiver, before),
            }
            is_accepted
        });
    }
}

#[test]
fn fuzz_causal_stores() {
    let (mut a, mut b) = (replica(0, 1), replica(1, 1));
    b.submit(&create("one")).unwrap();
    exchange(&mut a, &mut b);
    a.submit(&create("two")).unwrap();
    let settings = Arc::new(a.settings().clone());
    fuzzer([a.store().to_bytes(&settings)]).run(|bytes| {
        Store::from_bytes(&settings, &Bytes::copy_from_slice(bytes))
            .map(|store| assert_usable(Replica::new(settings.clone(), store, 2)))
            .is_ok()
    });
}

#[test]
fn fuzz_causal_fragments() {
    let bytes = Bytes::from_static(b"part");
    let fragment = |is_last| framed::Fragment {
        bytes: bytes.clone(),
        is_last,
    };
    fuzzer([false, true].map(|is_last| fragment(is_last).encode())).run(|bytes| {
        let Ok(Some(fragment)) = framed::Fragment::decode(&Bytes::copy_from_slice(bytes)) else {
            return false;
        };
        assert_eq!(
            framed::Fragment::decode(&fragment.encode()),
            Ok(Some(fragment))
        );
        true
    });
}
