//! Tests which error is reported if an input has several, and where. The corpus has an input for each single error.

use concord_causal::replay::text::{Error, Operation, Place, parse_message, parse_op};

fn code<T: std::fmt::Debug>(result: Result<T, Error>) -> &'static str {
    result.expect_err("it is refused").code()
}

#[test]
fn message_errors_follow_the_check_order() {
    let table: &[(&[u8], &str)] = &[
        (b"a|a:1|\xff", "invalid_utf8"),
        (b"\xff", "invalid_utf8"),
        (b"", "invalid_sync_message"),
        (b"\n", "invalid_sync_message"),
        (b"|", "invalid_sync_message"),
        (b"a|a:1", "invalid_sync_message"),
        (b"||", "missing_sender"),
        (b"|a:1|x", "missing_sender"),
        (b"|bad|x", "missing_sender"),
        (b"a||x", "invalid_vclock_element"),
        (b"a|a|x", "invalid_vclock_element"),
        (b"a|;a:1|x", "invalid_vclock_element"),
        (b"a|a:1;|x", "invalid_vclock_element"),
        (b"a|a:1;;b:1|x", "invalid_vclock_element"),
        (b"a|a:|x", "invalid_vclock_number"),
        (b"a|:|x", "invalid_vclock_number"),
        (b"a|a:+|x", "invalid_vclock_number"),
        (b"a|a:-|x", "invalid_vclock_number"),
        (b"a|a:--1|x", "invalid_vclock_number"),
        (b"a|a:+-1|x", "invalid_vclock_number"),
        (b"a|a: 1|x", "invalid_vclock_number"),
        (b"a|a:1 |x", "invalid_vclock_number"),
        (b"a|a:1_0|x", "invalid_vclock_number"),
        (b"a|a:0x1|x", "invalid_vclock_number"),
        (b"a|a:1.0|x", "invalid_vclock_number"),
        (b"a|a:\xd9\xa1|x", "invalid_vclock_number"),
        (b"a|a:1\n|x", "invalid_vclock_number"),
        (b"a|a:9223372036854775808|x", "invalid_vclock_number"),
        (b"a|a:-9223372036854775809|x", "invalid_vclock_number"),
        // The first invalid entry determines the error.
        (b"a|a:x;b|x", "invalid_vclock_number"),
        (b"a|b;a:x|x", "invalid_vclock_element"),
    ];
    for (raw, expected) in table {
        let shown = raw.escape_ascii();
        assert_eq!(code(parse_message(raw)), *expected, "{shown}");
    }
    assert_eq!(code(parse_op(b"\xff")), "invalid_utf8");
    assert_eq!(code(parse_op(b"create")), "not_enough_pipes");
    assert_eq!(code(parse_op(b"")), "not_enough_pipes");
}

/// Each row has operation words, the payload after the word (spec 3.3), and the error that must be reported. `TQ==` is
/// valid base64, `!` and the unpadded `TQ` are not, and `///4` is base64 of bytes that are not UTF-8.
#[test]
fn operation_errors_follow_the_check_order() {
    let table = [
        ("create delete append expunge copy", "", "pipe_count"),
        ("create delete append expunge copy", "u|!", "pipe_count"),
        (
            "create delete append expunge copy",
            "u|TQ==|!|",
            "pipe_count",
        ),
        ("store", "u|TQ==|TQ==;t", "pipe_count"),
        ("store", "u|!|x|x|x", "pipe_count"),
        ("rename", "u|TQ==|TQ==;t|TQ==;t", "pipe_count"),
        ("rename", "u|!|x|x|x|x", "pipe_count"),
        (
            "create delete append expunge copy",
            "u|!|!",
            "mailbox_base64",
        ),
        (
            "create delete append expunge copy",
            "u|TQ|;;;;",
            "mailbox_base64",
        ),
        ("store", "u|TQ|!|!", "mailbox_base64"),
        ("rename", "u|TQ|!|!|!", "mailbox_base64"),
        ("delete expunge", "u|TQ==|", "too_few_semicolons"),
        ("delete expunge", "u|TQ==|!", "too_few_semicolons"),
        ("store", "u|TQ==||!", "too_few_semicolons"),
        ("rename", "u|TQ==||!|!", "too_few_semicolons"),
        ("delete expunge", "u|TQ==|TQ==;t;", "odd_element_count"),
        ("delete expunge", "u|TQ==|!;t;!", "odd_element_count"),
        ("store", "u|TQ==|!;t;!|!", "odd_element_count"),
        ("rename", "u|TQ==|!;t;!|!|!", "odd_element_count"),
        ("delete expunge", "u|TQ==|TQ==;t;!;t", "value_base64"),
        ("delete expunge", "u|///4|///4;t;TQ;t", "value_base64"),
        ("store", "u|TQ==|!;t|!", "value_base64"),
        ("rename", "u|TQ==|!;t|!|!", "value_base64"),
        ("create append", "u|TQ==|", "element_semicolons"),
        ("create append", "u|TQ==|!", "element_semicolons"),
        ("create", "u|TQ==|!;t;!", "element_semicolons"),
        ("append", "u|TQ==|!;t", "element_semicolons"),
        ("append", "u|TQ==|!;t;!;", "element_semicolons"),
        ("store", "u|TQ==|TQ==;t|!;t", "element_semicolons"),
        ("rename", "u|TQ==|TQ==;t|!;t;!|!", "element_semicolons"),
        ("create", "u|TQ==|!;t", "value_base64"),
        ("append", "u|TQ==|!;t;!", "value_base64"),
        ("store", "u|TQ==|TQ==;t|!;t;!", "value_base64"),
        ("rename", "u|TQ==|TQ==;t|!;t|!", "value_base64"),
        ("append", "u|TQ==|TQ==;t;!", "contents_base64"),
        ("append", "u|///4|///4;t;TQ", "contents_base64"),
        ("store", "u|TQ==|TQ==;t|TQ==;t;!", "contents_base64"),
        ("copy", "u|TQ==|", "not_divisible_by_three"),
        ("copy", "u|TQ==|!;t", "not_divisible_by_three"),
        ("copy", "u|TQ==|!;t;!;!", "not_divisible_by_three"),
        (
            "rename",
            "u|TQ==|TQ==;t|TQ==;t|!;t",
            "not_divisible_by_three",
        ),
        ("copy", "u|TQ==|;;;!;t;!", "value_base64"),
        ("copy", "u|TQ==|;;!;!;t;", "contents_base64"),
        ("rename", "u|TQ==|TQ==;t|TQ==;t|;;!", "contents_base64"),
        ("rename", "u|TQ==|TQ==;t|TQ==;t|!;;!", "value_base64"),
        // Decoded strings are validated last.
        ("create", "u|///4|TQ==;t", "invalid_utf8"),
        ("create", "u|TQ==|///4;t", "invalid_utf8"),
        ("delete expunge", "u|TQ==|TQ==;t;///4;t", "invalid_utf8"),
        ("append", "u|TQ==|///4;t;", "invalid_utf8"),
        ("store", "u|TQ==|///4;t|;;", "invalid_utf8"),
        ("store", "u|TQ==|TQ==;t|///4;;", "invalid_utf8"),
        ("rename", "u|TQ==|;t|;|///4;;", "invalid_utf8"),
        ("rename", "u|TQ==|;t|///4;|;;", "invalid_utf8"),
        ("copy", "u|TQ==|///4;;", "invalid_utf8"),
        ("copy", "u|///4|;;", "invalid_utf8"),
    ];
    for (words, rest, expected) in table {
        for word in words.split(' ') {
            assert_eq!(parse_code(word, rest.as_bytes()), expected, "{word}|{rest}");
        }
    }
    assert_eq!(parse_code("create", b"u|!|\xff;"), "invalid_utf8");
}

#[test]
fn errors_name_the_piece_in_every_kind_of_list() {
    for (word, rest, piece) in [
        ("create", "u|TQ==|!;t", 0),
        ("append", "u|TQ==|!;t;TQ==", 0),
        ("append", "u|TQ==|TQ==;t;!", 2),
        ("copy", "u|TQ==|TQ==;t;TQ==;!;t;TQ==", 3),
        ("copy", "u|TQ==|TQ==;t;TQ==;TQ==;t;!", 5),
    ] {
        let error = Operation::parse(word, rest.as_bytes()).expect("it is known");
        let error = error.expect_err("a piece is no base64");
        assert_eq!(error.place(), Place::Piece(piece), "{word} {rest}");
    }
}

fn parse_code(word: &str, rest: &[u8]) -> &'static str {
    code(Operation::parse(word, rest).expect("the word is known"))
}
