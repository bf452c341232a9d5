//! The effects of operations on a user's sets (spec 7.2).

use bytes::Bytes;

use super::{Contents, Dot, Pair, Set, UserSets, faulty};
use crate::orset::Edit;
use crate::replay::strategy::{Identity, Strategies};
use crate::replay::text::{self, Action, Triple};
use crate::replay::{Message, Operation};
use crate::{Clock, Name, framed};

/// The identity and vector clock of the message being applied, with the node's strategies.
struct Cause<'a> {
    dot: Dot,
    stamp: &'a Clock,
    strategies: &'a Strategies,
}

/// Applies `operation`, the payload of `message`, to its user's sets.
pub(super) fn apply(
    sets: &mut UserSets,
    message: &Message,
    operation: &Operation,
    strategies: &Strategies,
) {
    let cause = Cause {
        dot: Dot {
            node: message.sender,
            seq: message.seq(),
        },
        stamp: &message.stamp,
        strategies,
    };
    match operation {
        Operation::Text(operation) => cause.text(sets, operation),
        Operation::Framed(operation) => cause.framed(&mut sets.structure, operation),
    }
}

impl Cause<'_> {
    fn text(&self, sets: &mut UserSets, operation: &text::Operation) {
        let mailbox = &operation.mailbox;
        match &operation.action {
            Action::Create { add } => self.add(&mut sets.structure, add.clone(), None),
            Action::Delete { remove } => self.delete(sets, mailbox, remove),
            Action::Append { add } => change_mails(sets, mailbox, |mails| {
                self.add_triple(mails, add);
            }),
            Action::Expunge { remove } => change_mails(sets, mailbox, |mails| {
                self.remove_all(mails, remove);
            }),
            Action::Store { remove, add } => change_mails(sets, mailbox, |mails| {
                self.remove_all(mails, remove);
                self.add_triple(mails, add);
            }),
            Action::Rename { remove, add, mails } => {
                self.delete(sets, mailbox, remove);
                self.add(&mut sets.structure, add.clone(), None);
                change_mails(sets, &add.value, |set| self.add_triples(set, mails));
            }
            Action::Copy { mails } => {
                change_mails(sets, mailbox, |set| self.add_triples(set, mails));
            }
        }
    }

    fn framed(&self, structure: &mut Set, operation: &framed::Operation) {
        let edit = Edit::of(operation);
        for tag in edit.removed {
            self.remove(structure, &Pair::new(edit.mailbox, tag));
        }
        if let Some((tag, contents)) = edit.added {
            self.add(structure, Pair::new(edit.mailbox, tag), contents.map(own));
        }
    }

    /// Deletes a mailbox: removes the `listed` elements of its name, and the mails that the sender had observed.
    fn delete(&self, sets: &mut UserSets, mailbox: &Name, listed: &[Pair]) {
        self.remove_all(&mut sets.structure, listed);
        change_mails(sets, mailbox, |mails| mails.remove_seen(self.stamp));
    }

    fn add_triples(&self, set: &mut Set, triples: &[Triple]) {
        for triple in triples {
            self.add_triple(set, triple);
        }
    }

    fn add_triple(&self, set: &mut Set, triple: &Triple) {
        let pair = Pair::new(&triple.value, &triple.tag);
        self.add(set, pair, Some(triple.contents.clone()));
    }

    fn remove_all(&self, set: &mut Set, pairs: &[Pair]) {
        for pair in pairs {
            self.remove(set, pair);
        }
    }

    fn add(&self, set: &mut Set, pair: Pair, contents: Contents) {
        match self.strategies.identity {
            Identity::Dot => set.add(pair, self.dot, contents),
            Identity::Tag => faulty::add(set, pair, contents),
        }
    }

    fn remove(&self, set: &mut Set, pair: &Pair) {
        match self.strategies.identity {
            Identity::Dot => set.remove(pair, self.stamp),
            Identity::Tag => faulty::remove(set, &pair.tag),
        }
    }
}

/// Changes the mails of a mailbox; an empty set is not kept.
fn change_mails(sets: &mut UserSets, mailbox: &Name, change: impl FnOnce(&mut Set)) {
    let mails = sets.mails.or_default(mailbox.clone());
    change(mails);
    if mails.is_empty() {
        sets.mails.remove(mailbox);
    }
}

/// Copies a mail's contents, because a slice would keep the whole received batch in memory.
fn own(contents: &Bytes) -> Bytes {
    Bytes::copy_from_slice(contents)
}
