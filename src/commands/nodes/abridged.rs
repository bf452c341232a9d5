//! Shortens the message of an error, which may quote an input of any size.

use std::fmt::{self, Display, Write};

/// The number of bytes that are kept at each end of a message. The start names the problem, and the end its effect.
const KEPT: usize = 300;

/// Formats a message without its middle, and without ever holding all of it.
pub(super) fn abridged(message: &dyn Display) -> String {
    let mut ends = Ends::default();
    write!(ends, "{message}").expect("a string takes any text");
    let gap = if ends.has_gap { "..." } else { "" };
    [&ends.head, gap, &ends.tail].concat()
}

#[derive(Default)]
struct Ends {
    head: String,
    has_gap: bool,
    tail: String,
}

impl Write for Ends {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let (head, rest) =
            text.split_at(text.ceil_char_boundary(KEPT.saturating_sub(self.head.len())));
        self.head.push_str(head);
        let surplus = |text: &str| text.floor_char_boundary(text.len().saturating_sub(KEPT));
        let skipped = surplus(rest);
        self.tail.push_str(&rest[skipped..]);
        let dropped = surplus(&self.tail);
        self.tail.drain(..dropped);
        self.has_gap |= skipped + dropped > 0;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_message_loses_its_middle() {
        for letter in ["x", "é", "€", "\u{7f}"] {
            for count in (0..700).chain([100_000]) {
                let name = letter.repeat(count);
                let whole = format!("no mailbox {name:?} here");
                let short = abridged(&format_args!("no mailbox {name:?} here"));
                match short.split_once("...") {
                    None => assert_eq!(short, whole),
                    Some((head, tail)) => {
                        assert!(whole.starts_with(head) && whole.ends_with(tail));
                        assert!(head.len().min(tail.len()) >= KEPT && whole.len() > 2 * KEPT);
                    }
                }
                assert!(short.len() < 2 * KEPT + 10);
            }
        }
    }
}
