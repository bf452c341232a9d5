//! Each library's types as `Replicated`. Operations are every call of a kind that is valid in the current value.

pub mod automerge;
pub mod crdts;
pub mod editor;
pub mod loro;
pub mod yrs;

use std::fmt::{self, Debug};

use concord::crdt::spec::{self, Edit, Specification};

/// The keys of every map.
const KEYS: [&str; 2] = ["x", "y"];

const FIRST_ITEM: Edit = Edit::Insert(0, '_');

/// An operation on text with one boolean attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RichOp {
    Edit(Edit),
    /// Marks the characters from the first index up to the second.
    Mark(usize, usize),
    Unmark(usize, usize),
}

/// Characters, and whether each is marked.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct RichText(Vec<(char, bool)>);

impl RichText {
    fn ops(&self, fresh: char) -> Vec<RichOp> {
        let len = self.0.len();
        let ranges = (0..len).flat_map(|start| (start + 1..=len).map(move |end| (start, end)));
        let marks =
            ranges.flat_map(|(start, end)| [RichOp::Mark(start, end), RichOp::Unmark(start, end)]);
        let edits = Edit::all(len, fresh).into_iter().map(RichOp::Edit);
        edits.chain(marks).collect()
    }

    /// The list specification, on the text without its marks.
    fn list() -> Specification<RichOp, RichText> {
        let edit = |op: &RichOp| match op {
            RichOp::Edit(edit) => Some(*edit),
            _ => None,
        };
        spec::list().project(edit, |text: &RichText| {
            text.0.iter().map(|it| it.0).collect()
        })
    }
}

/// Writes a marked character in brackets.
impl Debug for RichText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |&(item, is_marked): &(char, bool)| match is_marked {
            true => format!("[{item}]"),
            false => item.to_string(),
        };
        write!(f, "{:?}", self.0.iter().map(show).collect::<String>())
    }
}

/// Returns the only character of a string that `fresh` became.
fn item(text: &str) -> char {
    text.parse().expect("items are single characters")
}
