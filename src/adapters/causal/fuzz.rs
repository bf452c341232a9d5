//! Fuzzing of journals and checkpoints. Checksums are recomputed, so that mutations reach the parsers.

use std::sync::Arc;

use concord_systems::causal::process::checkpoint;
use concord_systems::causal::replica::journal::{Format, seal};
use concord_systems::causal::replica::{Replica, Store};
use concord_systems::causal::{
    Change, Clock, Dot, FramedRequest, Group, Message, Name, Node, Pair, Profile, Record, Settings,
    Strategies, UserSets,
};

use super::journal::{self, Item};

fn settings() -> Settings {
    Settings {
        profile: Profile::Framed,
        me: Node(0),
        initial: Clock::zero(2),
        group: Group::new(["a", "b"].map(Name::new)).unwrap(),
        strategies: Strategies::CORRECT,
    }
}

fn without_checksum(file: &[u8]) -> &[u8] {
    &file[..file.len() - 4]
}

fn with_checksum(body: &[u8]) -> Vec<u8> {
    [body, &crc32fast::hash(body).to_be_bytes()].concat()
}

#[test]
fn fuzz_journal_entries() {
    let plain = [journal::seal(b"one"), journal::seal(b"two")].concat();
    let mut sealed = seal(7, 0, 0, b"label");
    sealed.pop();
    let end = sealed.len() as u64;
    sealed.extend(seal(7, end, end, b"one"));
    crate::fuzzer([plain, sealed]).run(|bytes| {
        let format = Format::detect(bytes);
        let contents = format.scan(bytes);
        for body in contents.bodies {
            if format == Format::Plain {
                assert!(bytes[..body.end].ends_with(&journal::seal(&bytes[body])));
            } else {
                assert_eq!(&bytes[body], b"one");
            }
        }
        contents.gaps.is_empty()
    });
}

#[test]
fn fuzz_journal_items() {
    let group = settings().group;
    let encode = |items: &[Item]| {
        let mut body = Vec::new();
        for item in items {
            journal::encode(item, &group, &mut body).ok()?;
        }
        Some(body)
    };
    let message = Message {
        sender: Node(1),
        stamp: Clock::from_entries([1, 2]),
        operation: None,
    };
    let sample = encode(&[
        Item::Purged(vec![(0, 5), (9, 20)]),
        Item::Truncated(7),
        Item::Change(Change::Cursor {
            peer: Node(1),
            seq: 3,
        }),
        Item::Change(Change::Delivered(message.into())),
    ]);
    crate::fuzzer([sample.unwrap()]).run(|bytes| {
        let Ok(items) = journal::decode(bytes, &group) else {
            return false;
        };
        // Encoding sorts ranges and refuses overlapping ones.
        if let Some(encoded) = encode(&items) {
            assert_eq!(
                encode(&journal::decode(&encoded, &group).unwrap()),
                Some(encoded)
            );
        }
        true
    });
}

#[test]
fn fuzz_checkpoints_of_version_1() {
    let settings = settings();
    let mut sets = UserSets::default();
    let pair = Pair {
        value: "inbox".into(),
        tag: "t".into(),
    };
    let dot = Dot {
        node: Node(1),
        seq: 1,
    };
    sets.structure.add(pair, dot, Some("mail".into()));
    let mut record = Record::new(Clock::from_entries([0, 1]), Node(0));
    record.payload = Arc::new([(Name::new("user"), sets)].into_iter().collect());
    let sample = checkpoint::encode(1, &record, &settings);
    crate::fuzzer([without_checksum(&sample)]).run(|body| {
        let Ok(found) = checkpoint::decode(&with_checksum(body), &settings) else {
            return false;
        };
        let encoded = checkpoint::encode(found.generation, &found.record, &settings);
        assert_eq!(checkpoint::decode(&encoded, &settings).unwrap(), found);
        true
    });
}

#[test]
fn fuzz_checkpoints_of_version_3() {
    let settings = Arc::new(settings());
    let mut replica = Replica::new(settings.clone(), Store::new(&settings), 1);
    let create = FramedRequest::Create {
        user: "user".into(),
        mailbox: "inbox".into(),
        tag: "t".into(),
    };
    replica.submit(&create).unwrap();
    let encode = |header: &checkpoint::Header, store: &Store| {
        checkpoint::encode_store(
            checkpoint::encode_label(7, header, &settings),
            store,
            &settings,
        )
    };
    let header = checkpoint::Header {
        cluster: Some("production".to_owned()),
        repair: Some(Clock::from_entries([2, 0])),
        ..checkpoint::Header::UNUSED
    };
    let sample = encode(&header, replica.store());
    let decode = |file: Vec<u8>| checkpoint::decode_store(&file.into(), &settings);
    crate::fuzzer([without_checksum(&sample)]).run(|body| {
        let Ok((mut header, store)) = decode(with_checksum(body)) else {
            return false;
        };
        header.journal = Format::Sealed(7);
        assert_eq!(decode(encode(&header, &store)).unwrap(), (header, store));
        true
    });
}
