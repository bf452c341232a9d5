//! Splits and quotes command lines by the rules of the platform.

#[cfg(not(windows))]
pub use posix::{quote, split};
#[cfg(windows)]
pub use windows::{quote, split};

#[cfg(not(windows))]
mod posix {
    use std::borrow::Cow;

    pub use shlex::split;

    /// Formats a text as one word of a command.
    pub fn quote(word: &str) -> String {
        // Only a NUL byte cannot be quoted, and no argument or path has one.
        shlex::try_quote(word).map_or_else(|_| word.to_owned(), Cow::into_owned)
    }
}

#[cfg(any(windows, test))]
#[cfg_attr(
    not(windows),
    expect(unreachable_pub, reason = "only Windows exports it")
)]
mod windows {
    /// Splits a command into words, or returns `None` if a quote is not closed.
    ///
    /// Single and double quotes group words. A backslash escapes nothing, because it separates the parts of a path.
    pub fn split(command: &str) -> Option<Vec<String>> {
        let mut words = Vec::new();
        let mut word: Option<String> = None;
        let mut rest = command.chars();
        while let Some(character) = rest.next() {
            match character {
                '"' | '\'' => {
                    let (quoted, after) = rest.as_str().split_once(character)?;
                    word.get_or_insert_default().push_str(quoted);
                    rest = after.chars();
                }
                _ if character.is_ascii_whitespace() => words.extend(word.take()),
                _ => word.get_or_insert_default().push(character),
            }
        }
        words.extend(word);
        Some(words)
    }

    /// Formats a text as one word of a command. Double quotes are the only kind that both cmd and PowerShell accept.
    pub fn quote(word: &str) -> String {
        // Git Bash would drop a backslash outside quotes.
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-./:".contains(it);
        if !word.is_empty() && word.chars().all(is_plain) {
            return word.to_owned();
        }
        let parts = word.split('"').map(|part| {
            // A program reads backslashes before a quote as escapes, unless they are doubled.
            let backslashes = &part[part.trim_end_matches('\\').len()..];
            format!("\"{part}{backslashes}\"")
        });
        // Two adjacent quotes stand for one.
        parts.collect()
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn split_keeps_backslashes_and_groups_quoted_words() {
            let cases: [(&str, &[&str]); 6] = [
                (
                    r"C:\Python\python.exe node.py",
                    &[r"C:\Python\python.exe", "node.py"],
                ),
                (r" .\node.exe  \\host\a\ ", &[r".\node.exe", r"\\host\a\"]),
                (r#""C:\My Files\" 'a\b c'"#, &[r"C:\My Files\", r"a\b c"]),
                (r#"--name="O'Brien" '"' """#, &["--name=O'Brien", "\"", ""]),
                ("é #1", &["é", "#1"]),
                ("", &[]),
            ];
            for (command, words) in cases {
                assert_eq!(split(command).unwrap(), words, "{command}");
            }
        }

        #[test]
        fn split_rejects_an_unclosed_quote() {
            assert_eq!(split("node 'a"), None);
            assert_eq!(split("node \"a'"), None);
        }

        #[test]
        fn quote_uses_double_quotes_and_protects_them_from_backslashes() {
            for (word, quoted) in [
                ("found/a.json", "found/a.json"),
                ("", r#""""#),
                ("python node.py", r#""python node.py""#),
                (r".\node.exe", r#"".\node.exe""#),
                (r"my files\", r#""my files\\""#),
                (r#"node "a b""#, r#""node ""a b""""#),
            ] {
                assert_eq!(quote(word), quoted);
            }
        }
    }
}
