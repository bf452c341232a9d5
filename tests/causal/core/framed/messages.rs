//! The bytes of a message (spec 4.2), which journals store. The fuzz target `msg` compares all decoding with prost.

use bytes::Bytes;
use concord_causal::Name;
use concord_causal::framed::{Append, Create, Delete, Expunge, Msg, Store};

#[test]
fn canonical_encoding_matches_golden_bytes() {
    let clock = |entries: &[(&str, u32)]| {
        let entries = entries.iter();
        entries
            .map(|(name, value)| (Name::new(name), *value))
            .collect()
    };
    let full = Msg {
        replica: "a".into(),
        vclock: clock(&[("b", 0), ("a", 1)]),
        operation: "create".into(),
        create: Some(Create {
            user: "u".into(),
            mailbox: "M".into(),
            add_tag: "t1".into(),
        }),
        ..Msg::default()
    };
    let empty_entry = Msg {
        vclock: clock(&[("", 0), ("é", u32::MAX)]),
        ..Msg::default()
    };
    let empty_parts = Msg {
        create: Some(Create::default()),
        delete: Some(Delete {
            rmv_tags: vec!["".into(), "t".into()],
            rmv_mails: vec!["".into()],
            ..Delete::default()
        }),
        append: Some(Append::default()),
        expunge: Some(Expunge::default()),
        store: Some(Store {
            add_content: Bytes::from_static(b"\xff"),
            ..Store::default()
        }),
        ..Msg::default()
    };
    let cases: [(&Msg, &[u8]); 3] = [
        (
            &full,
            b"\x0a\x01a\x12\x05\x0a\x01a\x10\x01\x12\x05\x0a\x01b\x10\x00\x1a\x06create\
              \x22\x0a\x0a\x01u\x12\x01M\x1a\x02t1",
        ),
        (
            &empty_entry,
            b"\x12\x04\x0a\x00\x10\x00\x12\x0a\x0a\x02\xc3\xa9\x10\xff\xff\xff\xff\x0f",
        ),
        (
            &empty_parts,
            b"\x22\x00\x2a\x07\x1a\x00\x1a\x01t\x22\x00\x32\x00\x3a\x00\x42\x03\x2a\x01\xff",
        ),
    ];
    for (msg, raw) in cases {
        assert_eq!(msg.encode(), raw, "{msg:?}");
        assert_eq!(Msg::decode(&Bytes::from_static(raw)).as_ref(), Ok(msg));
    }
}
