use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::json;

use super::*;

#[derive(Debug)]
#[expect(dead_code, reason = "only its text is of interest")]
struct Node {
    name: &'static str,
    seen: Vec<u8>,
    last: Option<char>,
    tags: BTreeSet<u8>,
    counts: BTreeMap<u8, (u8, u8)>,
}

#[test]
fn changes_are_reported_with_their_paths() {
    let node = |name, seen: &[u8], last, tags: &[u8], count| Node {
        name,
        seen: seen.to_vec(),
        last,
        tags: tags.iter().copied().collect(),
        counts: [(7, (0, count))].into(),
    };
    let before = of(&[node("a, {", &[1, 2, 3], Some('('), &[1, 2], 0)]);
    let after = of(&[node("a: \"", &[2, 3], Some('\''), &[2, 5], 4)]);
    let expected = [
        "[0].counts.7: (0, 0) → (0, 4)",
        r"[0].last: '(' → '\''",
        r#"[0].name: "a, {" → "a: \"""#,
        "[0].seen: - 1",
        "[0].tags: [1, 2] → [2, 5]",
    ];
    assert_eq!(changes(&before, &after), expected);
    assert_eq!(changes(&debug::read("{x"), &debug::read("{y")), ["{x → {y"]);
}

#[test]
fn absent_fields_are_added_and_removed() {
    let state = |value| json!({"is": "Node", "leader": value});
    let none = json!({"is": "Node"});
    assert_eq!(changes(&none, &state(json!(3))), ["leader: + 3"]);
    assert_eq!(changes(&state(json!([3])), &none), ["leader: - 3"]);
    assert_eq!(
        changes(&none, &state(json!({"x": 1, "y": 2}))),
        ["leader.x: + 1", "leader.y: + 2"]
    );
    let variant = state(json!({"is": "Elected", "term": 2}));
    assert_eq!(changes(&none, &variant), ["leader: + Elected {term: 2}"]);
    let other = state(json!({"is": "Lost", "term": 2}));
    assert_eq!(
        changes(&variant, &other),
        ["leader: Elected {term: 2} → Lost {term: 2}"]
    );
}

#[test]
fn reordering_is_a_change() {
    let queue = |order: [&str; 2]| json!({ "queue": order });
    assert_eq!(
        changes(&queue(["a", "b"]), &queue(["b", "a"])),
        ["queue: [a, b] → [b, a]"]
    );
}

#[test]
fn any_debug_text_converts_to_json() {
    #[derive(Debug)]
    #[expect(dead_code, reason = "only its text is of interest")]
    enum Phase {
        Idle,
        Asked(u8, &'static str),
        Long([&'static str; 3]),
    }
    assert_eq!(of(&Phase::Idle), json!("Idle"));
    assert_eq!(of(&Phase::Asked(1, "x, y")), json!(r#"Asked(1, "x, y")"#));
    let long = ["a word that is long"; 3];
    assert_eq!(
        of(&Phase::Long(long)),
        json!({"Long": long.map(|word| format!("{word:?}"))})
    );
    assert_eq!(of(&BTreeMap::from([((1, 'x'), ())])), json!(["(1, 'x')"]));
    assert_eq!(of(&(u64::MAX, 1.5)), json!("(18446744073709551615, 1.5)"));
    assert_eq!(of(&Some(Some(()))), Value::Null);
}

#[test]
fn control_characters_are_escaped() {
    assert_eq!(
        visible("a\u{1b}[31m\n<b>\u{202e}é"),
        "a\\u{1b}[31m\\n<b>\\u{202e}é"
    );
}

#[test]
fn lossless_values_keep_empty_and_optional_parts() {
    let value = |entry: Option<Option<Vec<u8>>>| lossless(|| of(&BTreeMap::from([(1, entry)])));
    let [none, inner, empty] = [None, Some(None), Some(Some(vec![]))].map(value);
    assert_eq!(changes(&json!([]), &none), ["1: + none"]);
    assert_eq!(changes(&none, &inner), ["1: none → Some(None)"]);
    assert_eq!(changes(&none, &empty), ["1: none → []"]);
    assert_eq!(of(&BTreeMap::from([(1, [0; 0])])), json!({}));
}

#[test]
fn list_changes_show_the_index_when_ambiguous() {
    for (before, after, expected) in [
        (json!(["i", "i", "i"]), json!(["i", "i", "c"]), "[2]: i → c"),
        (json!(["y", "x", "y"]), json!(["y", "x"]), "[2]: - y"),
        (json!(["y", "x"]), json!(["y", "z", "x"]), "[1]: + z"),
        (json!(["y", "x"]), json!(["y", "x", "z"]), "+ z"),
        (json!([[], [null]]), json!([[], [null, []]]), "[1]: + []"),
        (json!(1), json!("1"), "1 → \"1\""),
        (json!({"log": [1, 2]}), json!(LOST), "lost"),
    ] {
        assert_eq!(changes(&before, &after), [expected]);
    }
}

#[test]
fn lines_keep_variant_names() {
    let state = json!({"role": {"is": "Leader", "log": "x".repeat(60)}});
    assert_eq!(lines(&state)[0], "role: Leader");
}

#[test]
fn selections_match_paths() {
    let state = json!({"a": {"disk": {"x": 1, "y": 2}, "runs": true}, "at": [3, 4]});
    let select = |show: &[&str], hide: &[&str]| {
        let (show, hide) = (&|it: &str| show.contains(&it), &|it: &str| {
            hide.contains(&it)
        });
        compact(&Selection { show, hide }.apply(&state).unwrap_or_default())
    };
    assert_eq!(select(&["a.disk"], &["a.disk.y"]), "{a: {disk: {x: 1}}}");
    assert_eq!(select(&[""], &["a"]), "{at: [3, 4]}");
    assert_eq!(select(&["at[1]"], &[]), "{at: […, 4]}");
    assert_eq!(select(&["disk"], &[]), "none");
}

fn values() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<u8>().prop_map(Value::from),
        "[a-c]{1,2}".prop_map(Value::from)
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        let list = prop::collection::vec(inner.clone(), 0..3);
        let parts = prop::collection::btree_map("[a-d]", inner, 0..4);
        prop_oneof![list.prop_map(Value::from), parts.prop_map(Value::from_iter),]
    })
}

proptest! {
    #[test]
    fn applying_a_patch_yields_the_target_value(before in values(), after in values()) {
        let mut patched = before.clone();
        let patch = patch(&before, &after);
        apply(&mut patched, &patch);
        for path in nulls(&patch, &after) {
            set_null(&mut patched, &path);
        }
        prop_assert_eq!(&patched, &after);
        prop_assert_eq!(changes(&before, &after).is_empty(), before == after);
    }
}

#[test]
fn lists_wrap_between_items_and_long_items_between_words() {
    let line = "  all: one two; three; föur five six seven eight; unbreakable-word-here x";
    let wrapped = "  all: one two;\n    three;\n    föur five six\n    seven eight;\n    unbreakable-word-here\n    x";
    assert_eq!(super::wrap_list(line, 18), wrapped);
    assert_eq!(super::wrap_list(line, 100), line);
}
