//! Seeded bugs: upstream's effects of operations on a user's sets (D27 to D29).

use super::{Contents, Dot, Pair, Set, UserSets};
use crate::replay::Operation;
use crate::replay::strategy::{Absent, Strategies};
use crate::replay::text::Action;
use crate::{Name, Node, framed};

/// A placeholder message identity (dot) with sequence number 0, which every message has therefore observed.
const NOBODY: Dot = Dot {
    node: Node(0),
    seq: 0,
};

/// Adds a pair, replacing all pairs with its tag (D27, D28).
pub(super) fn add(set: &mut Set, pair: Pair, contents: Contents) {
    remove(set, &pair.tag);
    set.add(pair, NOBODY, contents);
}

/// Removes all pairs with a tag, regardless of value and dot (D27, D28).
pub(super) fn remove(set: &mut Set, tag: &Name) {
    set.pairs.retain(|pair, _| pair.tag != *tag);
}

/// Returns whether the operation crashes the node (D29).
pub(super) fn is_fatal(
    sets: Option<&UserSets>,
    operation: &Operation,
    strategies: &Strategies,
) -> bool {
    strategies.absent == Absent::Fatal && removes_absent(sets, operation)
}

/// Returns whether the operation removes an absent pair.
fn removes_absent(sets: Option<&UserSets>, operation: &Operation) -> bool {
    let structure = sets.map(|sets| &sets.structure);
    let absent = |set: Option<&Set>, pair: &Pair| !set.is_some_and(|set| set.has_pair(pair));
    match operation {
        Operation::Text(text) => {
            let mails = sets.and_then(|sets| sets.mails_of(&text.mailbox));
            let (set, remove) = match &text.action {
                Action::Delete { remove } | Action::Rename { remove, .. } => (structure, remove),
                Action::Expunge { remove } | Action::Store { remove, .. } => (mails, remove),
                Action::Create { .. } | Action::Append { .. } | Action::Copy { .. } => {
                    return false;
                }
            };
            remove.iter().any(|pair| absent(set, pair))
        }
        Operation::Framed(operation) => {
            use std::slice::from_ref;
            let (mailbox, tags) = match operation {
                framed::Operation::Delete(delete) => (&delete.mailbox, delete.rmv_tags.as_slice()),
                framed::Operation::Expunge(expunge) => {
                    (&expunge.mailbox, from_ref(&expunge.rmv_tag))
                }
                framed::Operation::Store(store) => (&store.mailbox, from_ref(&store.rmv_tag)),
                framed::Operation::Create(_) | framed::Operation::Append(_) => return false,
            };
            let mut pairs = tags.iter().map(|tag| Pair::new(mailbox, tag));
            pairs.any(|pair| absent(structure, &pair))
        }
    }
}
