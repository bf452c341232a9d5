//! Fuzzing of journals and checkpoints. Checksums are recomputed, so that mutations reach the parsers.

use std::sync::Arc;

use concord_causal::process::checkpoint;
use concord_causal::replica::journal::{Format, seal};
use concord_causal::replica::{Replica, Store};
use concord_causal::{Clock, FramedRequest, Group, Name, Node, Settings};

fn settings() -> Settings {
    Settings::new(Group::new(["a", "b"].map(Name::new)).unwrap(), Node(0))
}

/// Returns a journal entry of storage formats 1 to 3.
fn plain_entry(body: &[u8]) -> Vec<u8> {
    let len = (body.len() as u64).to_be_bytes();
    [&len[..], &crc32fast::hash(body).to_be_bytes(), body].concat()
}

fn without_checksum(file: &[u8]) -> &[u8] {
    &file[..file.len() - 4]
}

fn with_checksum(body: &[u8]) -> Vec<u8> {
    [body, &crc32fast::hash(body).to_be_bytes()].concat()
}

#[test]
fn fuzz_journal_entries() {
    let plain = [plain_entry(b"one"), plain_entry(b"two")].concat();
    let mut sealed = seal(7, 0, 0, b"label");
    sealed.pop();
    let end = sealed.len() as u64;
    sealed.extend(seal(7, end, end, b"one"));
    crate::fuzzer([plain, sealed]).run(|bytes| {
        let format = Format::detect(bytes);
        let contents = format.scan(bytes);
        for body in contents.bodies {
            if format == Format::Plain {
                assert!(bytes[..body.end].ends_with(&plain_entry(&bytes[body])));
            } else {
                assert_eq!(&bytes[body], b"one");
            }
        }
        contents.gaps.is_empty()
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
