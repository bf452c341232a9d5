//! Breaks the labels of drawings into lines, so that none has to be truncated.

/// Returns the number of columns that a text takes. East Asian characters and emoji take two.
pub(crate) fn columns(text: &str) -> usize {
    text.chars()
        .map(|char| 1 + usize::from(char >= '\u{2e80}'))
        .sum()
}

/// Breaks a text into lines of at most `max` columns, after a space or a comma if possible. An empty text has no line.
#[must_use]
pub fn wrap(text: &str, max: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_inclusive([' ', ',']) {
        // A word that fits no line is broken anywhere.
        let is_long = columns(word.trim_end()) > max;
        for part in word.split_inclusive(|_| is_long) {
            let needed = columns(part.trim_end());
            if needed > 0 && !line.is_empty() && columns(&line) + needed > max {
                lines.push(line.trim_end().to_owned());
                line.clear();
            }
            line += part;
        }
    }
    lines.extend((!line.is_empty()).then(|| line.trim_end().to_owned()));
    lines
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn lines_break_after_spaces_and_commas_or_within_a_long_word() {
        assert_eq!(wrap("put {a, b} now", 7), ["put {a,", "b} now"]);
        assert_eq!(wrap("[10,20,30]", 7), ["[10,20,", "30]"]);
        assert_eq!(wrap("a 0123456789", 7), ["a 01234", "56789"]);
        assert_eq!(wrap("漢漢漢漢", 7), ["漢漢漢", "漢"]);
    }
}
