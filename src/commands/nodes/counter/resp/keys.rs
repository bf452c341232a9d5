//! Maps the keys of Redis, which are any bytes, to those of counters, which are paths; and matches glob patterns.
//!
//! A key that is a path in normal form, without the leading slash, names that counter. Any other is escaped into one
//! segment. So distinct keys name distinct counters.

use std::borrow::Cow;

use data_encoding::HEXLOWER;

pub(super) use crate::commands::nodes::counter::requests::MAX_KEY;

/// The prefix of a path whose rest is a key in hex.
const ESCAPED: &str = "%%";

/// Returns the path of the counter that a key names.
#[inline]
pub(super) fn path(key: &[u8]) -> Cow<'_, str> {
    let is_normal = |text: &str| {
        let mut segments = text.as_bytes().split(|byte| *byte == b'/');
        segments.all(|segment| !matches!(segment, b"" | b"." | b".."))
    };
    match str::from_utf8(key) {
        Ok(text) if !text.starts_with(ESCAPED) && is_normal(text) => Cow::Borrowed(text),
        _ => Cow::Owned(format!("{ESCAPED}{}", HEXLOWER.encode(key))),
    }
}

/// Returns the key that names the counter with this path, if any does.
pub(super) fn key(counter: &str) -> Option<Vec<u8>> {
    let key = match counter.strip_prefix(ESCAPED) {
        Some(hex) => HEXLOWER.decode(hex.as_bytes()).ok()?,
        None => counter.into(),
    };
    (path(&key) == counter).then_some(key)
}

/// Returns whether `text` matches a pattern with `*`, `?`, `[...]` and `\`. O(pattern × text).
pub(super) fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // As in Redis, the empty text does not match several stars.
    if text.is_empty() {
        return matches!(pattern, b"" | b"*");
    }
    // The rest of the pattern after the last star, and the text that this star has not taken.
    let mut retry = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            retry = Some((pattern, text));
            continue;
        }
        let Some((byte, later)) = text.split_first() else {
            return pattern.is_empty();
        };
        if let Some(rest) = match_byte(pattern, *byte) {
            (pattern, text) = (rest, later);
        } else if let Some((after_star, [_, untaken @ ..])) = retry {
            (pattern, text) = (after_star, untaken);
            retry = Some((pattern, text));
        } else {
            return false;
        }
    }
}

/// Returns the rest of the pattern if its first item matches `byte`.
fn match_byte(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (mut class, is_negated) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', class @ ..] => (class, true),
        [b'[', class @ ..] => (class, false),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => {
            return (*literal == byte).then_some(rest);
        }
    };
    let mut is_member = false;
    loop {
        let (range, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (is_member != is_negated).then_some(rest),
            [b'\\', member, rest @ ..] => (*member..=*member, rest),
            [one, b'-', other, rest @ ..] => (*one.min(other)..=*one.max(other), rest),
            [member, rest @ ..] => (*member..=*member, rest),
        };
        is_member |= range.contains(&byte);
        class = rest;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::systems::counter::DataKey;

    proptest! {
        #[test]
        fn key_survives_normalization(given in prop::collection::vec(prop::sample::select(&b"a6/.%\xff\0"[..]), 0..6)) {
            let counter = DataKey::new(&path(&given));
            prop_assert_eq!(key(&counter.as_str()[1..]), Some(given));
        }
    }

    #[test]
    fn paths_that_no_key_names_are_not_listed() {
        for counter in ["", "%%x", "%%61", "%%FF"] {
            assert_eq!(key(counter), None, "{counter}");
        }
    }

    #[test]
    fn patterns_match_as_in_redis() {
        for (pattern, matching, other) in [
            ("a*", "a", "ba"),
            ("*a*b", "xaabab", "xaaba"),
            ("a?c", "a/c", "ac"),
            ("[a-c]x", "bx", "dx"),
            ("[c-a]", "b", "-"),
            ("[^ab]", "c", "b"),
            ("[\\]x]", "]", "\\"),
            ("\\*", "*", "a"),
            ("[ab", "b", "["),
            ("", "", "a"),
            ("**", "a", ""),
        ] {
            assert!(
                matches(pattern.as_bytes(), matching.as_bytes()),
                "{pattern}"
            );
            assert!(!matches(pattern.as_bytes(), other.as_bytes()), "{pattern}");
        }
    }
}
