//! Tests the data format of a connection (spec 3.2).

use common::cases;
use concord_causal::replay::text::{PING, connection_of, line_of};
use proptest::collection::vec;
use proptest::prelude::*;

#[test]
fn first_complete_non_ping_line_is_the_message() {
    let table: &[(&[u8], Option<&[u8]>)] = &[
        (b"", None),
        (b"> ping <\r\n", None),
        (b"> ping <\r\na|a:1|x\r\n", Some(b"a|a:1|x")),
        (b"a|a:1|x\n", Some(b"a|a:1|x")),
        (b"> ping <\n> ping <\r\r\nx\r\n", Some(b"x")),
        (b"x\r\r\n", Some(b"x")),
        (b"x\ry\r\n", Some(b"x\ry")),
        (b"\rx\n", Some(b"\rx")),
        (b"x\n> ping <\ny\n", Some(b"x")),
        (b"x\nunfinished", Some(b"x")),
        // An empty line is a message.
        (b"\n", Some(b"")),
        (b"\r\n", Some(b"")),
        (b"> ping <\r\n\r\nx\r\n", Some(b"")),
        // An unfinished line is dropped.
        (b"a|a:1|x", None),
        (b"a|a:1|x\r", None),
        (b"> ping <\r\na|a:1|x\r", None),
        // Almost a ping.
        (b"> ping < \n", Some(b"> ping < ")),
        (b"> PING <\n", Some(b"> PING <")),
        (b"> ping\n", Some(b"> ping")),
        (b"\xff\n", Some(b"\xff")),
    ];
    for (connection, expected) in table {
        let shown = connection.escape_ascii();
        assert_eq!(line_of(connection), *expected, "{shown}");
    }
    assert_eq!(connection_of(b"x"), "> ping <\r\nx\r\n");
}

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn only_a_complete_line_is_read(
        line in vec(prop_oneof![any::<u8>(), Just(b'\r')], 0..40),
        cut in any::<prop::sample::Index>(),
    ) {
        let text: Vec<u8> = line.into_iter().filter(|byte| *byte != b'\n').collect();
        prop_assume!(text.last() != Some(&b'\r') && text != PING);
        let connection = connection_of(&text);
        prop_assert_eq!(line_of(&connection), Some(&text[..]));
        let cut = cut.index(connection.len());
        prop_assert_eq!(line_of(&connection[..cut]), None);
    }
}
