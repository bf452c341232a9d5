//! Guesses the source of nondeterminism from two values of one output, where a step cannot be repeated on its own.

use std::path::Path;
use std::time::UNIX_EPOCH;

use serde_json::Value;

use super::causes::sorted;

/// The number of seconds by which a timestamp may differ from the time of the report.
const MAX_AGE: f64 = 86_400.0;
/// The number of characters in which two words must differ to look random.
const MIN_RANDOM_CHARS: usize = 6;

/// Returns the likely source of the difference between two lists of values, with advice. A list has commas between its
/// values, which are JSON or plain text. The process that has output `again` must still run.
pub(crate) fn likely_source(first: &str, again: &str) -> Option<&'static str> {
    let start = common_prefix(first, again);
    let around =
        |is_part: fn(char) -> bool| [first, again].map(|text| run_at(text, start, is_part));
    let words = around(|char| char.is_alphanumeric() || "-_.:/\\".contains(char));
    let numbers = around(|char| char.is_ascii_digit() || char == '.');
    let integers = around(|char| char.is_ascii_digit()).map(|digits| digits.parse::<u32>().ok());
    Some(if unordered(first) == unordered(again) {
        "the order of a hash table, or of addresses: the elements are equal; sort them"
    } else if words.into_iter().all(is_temporary_path) {
        "a temporary path; keep it out of the node's outputs"
    } else if numbers.into_iter().all(is_now) || words.into_iter().all(has_time_of_day) {
        "the real clock; use timers, or the simulated time"
    } else if around(char::is_alphanumeric).into_iter().all(is_address) {
        "a memory address, as in the default text or hash of an object; use an id of your own"
    } else if looks_random(words) {
        "a random generator, as for a UUID; use `fresh_id` (`freshId`, `FreshID`) for a unique id, and otherwise `choose`"
    } else if let [Some(first), Some(again)] = integers {
        if is_later_process(again) && !is_later_process(first) {
            "a process id; use the node's name"
        } else {
            "a counter that outlives a start, or a small random number; keep all state in the node, and use `choose`"
        }
    } else {
        return None;
    })
}

/// Returns the number of bytes in the characters with which both texts begin.
pub(crate) fn common_prefix(first: &str, again: &str) -> usize {
    let pairs = first.chars().zip(again.chars());
    let equal = pairs.take_while(|(one, other)| one == other);
    equal.map(|(char, _)| char.len_utf8()).sum()
}

/// Returns the longest run of accepted characters that touches the byte `position`.
fn run_at(text: &str, position: usize, is_part: fn(char) -> bool) -> &str {
    let start = text[..position].trim_end_matches(is_part).len();
    let rest = text[position..].trim_start_matches(is_part).len();
    &text[start..text.len() - rest]
}

fn unordered(list: &str) -> Value {
    sorted(&serde_json::from_str(&format!("[{list}]")).unwrap_or_else(|_| list.into()))
}

fn is_temporary_path(word: &str) -> bool {
    let folders = ["/tmp/", "/var/folders/", "\\Temp\\"];
    folders.iter().any(|folder| word.contains(folder))
        || Path::new(word).starts_with(std::env::temp_dir())
}

/// Returns whether a number is near the Unix time in seconds, milliseconds, microseconds or nanoseconds.
fn is_now(number: &str) -> bool {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
    let is_near = |number: f64| {
        [1.0, 1e3, 1e6, 1e9]
            .iter()
            .any(|unit| (number / unit - now).abs() < MAX_AGE)
    };
    number.parse().is_ok_and(is_near)
}

fn has_time_of_day(word: &str) -> bool {
    word.replace(|char: char| char.is_ascii_digit(), "0")
        .contains("00:00:00")
}

/// Returns whether a word is an aligned number in the range of a 64-bit heap or stack.
fn is_address(word: &str) -> bool {
    let number = match word.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => word.parse(),
    };
    number.is_ok_and(|number| (1 << 32..1 << 48).contains(&number) && number % 8 == 0)
}

fn looks_random([first, again]: [&str; 2]) -> bool {
    let pairs = first.chars().zip(again.chars());
    // Two names, such as `follower` and `candidate`, differ in many characters too.
    let is_generated =
        first.len() == again.len() || first.contains(|char: char| char.is_ascii_digit());
    is_generated && pairs.filter(|(one, other)| one != other).count() >= MIN_RANDOM_CHARS
}

/// Returns whether a process with this id runs, and has probably started after this one. Only Linux tells.
fn is_later_process(id: u32) -> bool {
    id > std::process::id() && Path::new(&format!("/proc/{id}")).exists()
}
