//! Strings that a proof can range over.

use concord_prove::provable;

/// The restriction of each proof that uses these strings.
pub(super) const RESTRICTION: &str = "strings are vectors of slashes and other letters, and one letter stands for the digits of a generation";

#[provable]
pub mod strings {
    use concord_prove::prelude::*;

    /// A character. Slashes are set apart, so that finding one needs no branch.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Char {
        Slash,
        Letter(u64),
    }

    pub type String = Vec<Char>;
    #[expect(non_camel_case_types, reason = "it stands for the primitive type")]
    pub type str = [Char];
    pub type Generation = u64;

    pub const SLASH: Char = Char::Slash;

    pub trait PushStr {
        fn push_str(&mut self, text: &str);
    }

    impl PushStr for String {
        fn push_str(&mut self, text: &str) {
            self.extend_from_slice(text);
        }
    }

    pub trait MatchIndices {
        fn rmatch_indices(&self, wanted: Char) -> impl Iterator<Item = (usize, &Char)>;
    }

    impl MatchIndices for str {
        fn rmatch_indices(&self, wanted: Char) -> impl Iterator<Item = (usize, &Char)> {
            let all = self.iter().enumerate().rev();
            all.filter(move |(_, any)| **any == wanted)
        }
    }

    pub fn slashes(text: &str) -> usize {
        text.rmatch_indices(SLASH).count()
    }

    pub fn push_digits(generation: &Generation, out: &mut String) {
        out.push(Char::Letter(*generation));
    }
}
