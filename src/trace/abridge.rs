//! Keeps an error short, whatever input it quotes.

/// The maximum length of a line of an error, in bytes. No message without a huge quotation comes near it.
const MAX_LINE: usize = 2_000;
/// The maximum length of an error in bytes, since a quotation can also have many lines.
const MAX_MESSAGE: usize = 20_000;

/// Omits the middle of each huge line of an error, and of a huge error. The ends remain, because they have the place and
/// the cause.
///
/// Each type of error that quotes input passes its message through here, so the code that words an error need not shorten
/// anything.
pub fn abridged(message: &str) -> String {
    let lines = message.split('\n').map(|line| ends(line, MAX_LINE));
    ends(&Vec::from_iter(lines).join("\n"), MAX_MESSAGE)
}

/// Returns the two ends of a text that is longer than `most` bytes, or else the text.
fn ends(text: &str, most: usize) -> String {
    if text.len() <= most {
        return text.to_owned();
    }
    let start = text.floor_char_boundary(most / 8);
    let end = text.ceil_char_boundary(text.len() - most / 8);
    let omitted = end - start;
    format!(
        "{}[{omitted} bytes omitted]{}",
        &text[..start],
        &text[end..]
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_quotation_is_omitted_between_the_place_and_the_cause() {
        for unit in ["x", "é", "a word ", "a line\n"] {
            let message = abridged(&format!("place: {}, cause", unit.repeat(100_000)));
            assert!(message.len() <= MAX_MESSAGE, "{unit}");
            assert!(message.starts_with("place: ") && message.ends_with(", cause"));
            assert_eq!(abridged(&message), message);
        }
    }
}
