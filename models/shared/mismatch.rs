//! Compares the results of real code and of its reference, and describes a difference.

use std::fmt::Debug;

use concord_search::readable;

/// The result of a comparison. An error describes the first difference. Its second line, if any, names the values.
pub type Comparison = Result<(), String>;

/// Returns from the enclosing function with a description if the actual value differs from the expected one.
///
/// An optional first argument names the values in counterexamples. The default is the actual value's expression.
#[macro_export]
macro_rules! compare {
    ($subject:expr, $actual:expr, $expected:expr $(,)?) => {
        match (&$actual, &$expected) {
            (actual, expected) if actual == expected => {}
            (actual, expected) => {
                return Err($crate::mismatch::mismatch(&$subject, actual, expected));
            }
        }
    };
    // `$show` decodes both values for the cause. The first line is part of the state, so it keeps their `Debug` text.
    ($subject:expr, $actual:expr, $expected:expr, $show:expr $(,)?) => {
        match (&$actual, &$expected) {
            (actual, expected) if actual == expected => {}
            (actual, expected) => {
                let error = $crate::mismatch::mismatch("", actual, expected);
                let texts = [actual, expected].map($show);
                return Err(error + "\n" + &$crate::mismatch::contrast(&$subject, texts));
            }
        }
    };
    ($actual:expr, $expected:expr $(,)?) => {
        $crate::mismatch::compare!(concat!("`", stringify!($actual), "`"), $actual, $expected)
    };
}
pub use compare;

/// Describes two values that should be equal.
#[cold]
pub fn mismatch(subject: &str, actual: &dyn Debug, expected: &dyn Debug) -> String {
    format!("got {actual:?}, expected {expected:?}\n{subject}")
}

/// The maximum number of characters of a compared value in the explanation of a mismatch.
const MAX_VALUE_LEN: usize = 100;

/// Turns the error of a comparison into a sentence. Long values are shortened to their first difference.
pub(crate) fn mismatch_text(error: &str) -> String {
    if let Some((_, decoded)) = error.split_once("\n\n") {
        return decoded.to_owned();
    }
    let Some((values, subject)) = error.split_once('\n') else {
        return error.to_owned();
    };
    let subject = Vec::from_iter(subject.split_whitespace()).join(" ");
    let Some((actual, expected)) = values.trim_start_matches("got ").split_once(", expected ")
    else {
        return format!("{subject}: {values}");
    };
    let common = actual
        .chars()
        .zip(expected.chars())
        .take_while(|(a, b)| a == b)
        .count();
    let is_long = actual.len().max(expected.len()) > MAX_VALUE_LEN;
    let skipped = if is_long {
        common.saturating_sub(MAX_VALUE_LEN / 2)
    } else {
        0
    };
    let texts = [actual, expected].map(|value| {
        let rest = readable::cut(value.chars().skip(skipped).collect(), MAX_VALUE_LEN);
        if skipped > 0 {
            format!("…{rest}")
        } else {
            rest
        }
    });
    contrast(&subject, texts)
}

/// Returns a sentence that contrasts the code's value with the reference's.
pub fn contrast(subject: &str, [actual, expected]: [String; 2]) -> String {
    format!("{subject}: expected {expected}, but found {actual}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_values_are_shortened_to_their_first_difference() {
        let actual = vec![0; 500];
        let mut expected = actual.clone();
        expected[250] = 7;
        let text = mismatch_text(&mismatch("the list", &actual, &expected));
        assert!(text.starts_with("the list: expected …"), "{text}");
        assert!(text.contains('7') && text.len() < 300, "{text}");
    }

    #[test]
    fn decoded_values_change_the_cause_but_not_the_state() {
        let step = || -> Comparison {
            compare!("the size", 1, 2, |size| format!("{size} MiB"));
            Ok(())
        };
        let error = step().unwrap_err();
        assert_eq!(error.lines().next(), Some("got 1, expected 2"));
        assert_eq!(
            mismatch_text(&error),
            "the size: expected 2 MiB, but found 1 MiB"
        );
    }
}
