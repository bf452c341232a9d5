//! Computes the expected OR-sets from the messages that a node delivered, independently of the implementation and of
//! the delivery order.
//!
//! An add survives unless a delivered message had seen it and removes its pair. A message never removes its own adds,
//! because its removals come first.

use std::collections::{BTreeMap, BTreeSet};

use concord_causal::Name;
use concord_causal::framed::Operation as Framed;
use concord_causal::orset::{Contents, Pair};
use concord_causal::replay::text::{Action, Triple};
use concord_causal::replay::{Message, Operation, Set, Sets};

/// The key of an OR-set element: the set that contains it, and its value and tag.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Place {
    /// The user who owns the set.
    pub user: Name,
    /// The mailbox whose mails contain the pair (text profile), or `None` for the `structure` set.
    pub mails_of: Option<Name>,
    /// The element's value and tag.
    pub pair: Pair,
}

/// The state of an OR-set element: the messages that added it, and its contents.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Element {
    /// The sender's index and the sequence number of each surviving add.
    pub dots: BTreeSet<(usize, u64)>,
    /// The contents stored with the pair.
    pub contents: Contents,
}

/// All elements of a node's OR-sets.
pub type Elements = BTreeMap<Place, Element>;

/// Returns the expected elements after these messages are delivered in any causal order.
pub fn expected(history: &[&Message]) -> Elements {
    let mut adds: BTreeMap<Place, BTreeMap<(u64, usize), Contents>> = BTreeMap::new();
    for message in history {
        for (place, contents) in added(message) {
            if !history.iter().any(|other| removes(other, message, &place)) {
                let (node, seq) = dot(message);
                adds.entry(place).or_default().insert((seq, node), contents);
            }
        }
    }
    let element = |adds: BTreeMap<(u64, usize), Contents>| Element {
        dots: adds.keys().map(|(seq, node)| (*node, *seq)).collect(),
        contents: adds.into_values().next_back().flatten(),
    };
    let elements = adds.into_iter();
    elements
        .map(|(place, adds)| (place, element(adds)))
        .collect()
}

/// Returns the actual elements of the sets, with their contents.
pub fn observed(sets: &Sets) -> Elements {
    let mut elements = Elements::new();
    for (user, of_user) in sets.users() {
        let mails = of_user.mails.iter();
        let mails = mails.map(|(mailbox, set)| (Some(mailbox), set));
        for (mails_of, set) in [(None, &of_user.structure)].into_iter().chain(mails) {
            observe(&mut elements, user, mails_of, set);
        }
    }
    elements
}

fn observe(elements: &mut Elements, user: &Name, mails_of: Option<&Name>, set: &Set) {
    for (pair, dots) in set.iter() {
        let place = Place {
            user: user.clone(),
            mails_of: mails_of.cloned(),
            pair: pair.clone(),
        };
        let element = Element {
            dots: dots.keys().map(|dot| (dot.node.index(), dot.seq)).collect(),
            contents: set.contents(pair).cloned().flatten(),
        };
        elements.insert(place, element);
    }
}

/// Returns the index of a message's sender and its sequence number.
fn dot(message: &Message) -> (usize, u64) {
    let node = message.sender.index();
    (node, message.stamp.entries()[node])
}

/// Returns whether `remover` removes the element that `adder` added at `place`.
fn removes(remover: &Message, adder: &Message, place: &Place) -> bool {
    let (node, seq) = dot(adder);
    dot(remover) != (node, seq)
        && remover.stamp.entries()[node] >= seq
        && (listed(remover).contains(place) || drops(remover, place))
}

/// Returns the elements that a message adds, in payload order.
fn added(message: &Message) -> Vec<(Place, Contents)> {
    match &message.operation {
        None => Vec::new(),
        Some(Operation::Text(operation)) => {
            let in_structure = |pair: &Pair| place(&operation.user, None, &pair.value, &pair.tag);
            let in_mails = |mailbox: &Name, mails: &[Triple]| -> Vec<(Place, Contents)> {
                let mails = mails.iter().map(|mail| {
                    let place = place(&operation.user, Some(mailbox), &mail.value, &mail.tag);
                    (place, Some(mail.contents.clone()))
                });
                mails.collect()
            };
            match &operation.action {
                Action::Create { add } => vec![(in_structure(add), None)],
                Action::Append { add } | Action::Store { add, .. } => {
                    in_mails(&operation.mailbox, std::slice::from_ref(add))
                }
                Action::Delete { .. } | Action::Expunge { .. } => Vec::new(),
                Action::Rename { add, mails, .. } => {
                    let mut all = vec![(in_structure(add), None)];
                    all.extend(in_mails(&add.value, mails));
                    all
                }
                Action::Copy { mails } => in_mails(&operation.mailbox, mails),
            }
        }
        Some(Operation::Framed(operation)) => {
            let (user, mailbox, tag, contents) = match operation {
                Framed::Create(m) => (&m.user, &m.mailbox, &m.add_tag, None),
                Framed::Append(m) => (&m.user, &m.mailbox, &m.add_tag, Some(&m.add_content)),
                Framed::Expunge(m) => (&m.user, &m.mailbox, &m.add_tag, None),
                Framed::Store(m) => (&m.user, &m.mailbox, &m.add_tag, Some(&m.add_content)),
                Framed::Delete(_) => return Vec::new(),
            };
            vec![(place(user, None, mailbox, tag), contents.cloned())]
        }
    }
}

/// Returns the elements that a message explicitly lists for removal.
fn listed(message: &Message) -> Vec<Place> {
    match &message.operation {
        None => Vec::new(),
        Some(Operation::Text(operation)) => {
            let (mails_of, pairs) = match &operation.action {
                Action::Delete { remove } | Action::Rename { remove, .. } => (None, remove),
                Action::Expunge { remove } | Action::Store { remove, .. } => {
                    (Some(&operation.mailbox), remove)
                }
                Action::Create { .. } | Action::Append { .. } | Action::Copy { .. } => {
                    return Vec::new();
                }
            };
            let places = pairs.iter();
            let places = places.map(|p| place(&operation.user, mails_of, &p.value, &p.tag));
            places.collect()
        }
        Some(Operation::Framed(operation)) => {
            let (user, mailbox, tags) = match operation {
                Framed::Delete(m) => (&m.user, &m.mailbox, m.rmv_tags.clone()),
                Framed::Expunge(m) => (&m.user, &m.mailbox, vec![m.rmv_tag.clone()]),
                Framed::Store(m) => (&m.user, &m.mailbox, vec![m.rmv_tag.clone()]),
                Framed::Create(_) | Framed::Append(_) => return Vec::new(),
            };
            let places = tags.iter().map(|tag| place(user, None, mailbox, tag));
            places.collect()
        }
    }
}

/// Returns whether a message removes all mails of the mailbox that contains `place`.
fn drops(message: &Message, place: &Place) -> bool {
    let Some(Operation::Text(operation)) = &message.operation else {
        return false;
    };
    matches!(
        operation.action,
        Action::Delete { .. } | Action::Rename { .. }
    ) && place.user == operation.user
        && place.mails_of.as_ref() == Some(&operation.mailbox)
}

fn place(user: &Name, mails_of: Option<&Name>, value: &Name, tag: &Name) -> Place {
    let pair = Pair {
        value: value.clone(),
        tag: tag.clone(),
    };
    Place {
        user: user.clone(),
        mails_of: mails_of.cloned(),
        pair,
    }
}
