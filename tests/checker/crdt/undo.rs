//! The list specification with undo accepts each common design, and rejects seeded bugs.

use concord::Check;
use concord::crdt::spec::{self, Edit, UndoableEdit};
use concord::crdt::{Convergence, Delivery, Replicated};
use concord_checker::engine::Walks;

use fuzzer::{seed, sized};

use crate::violation;

/// A Lamport time and a replica.
type Id = (u32, usize);
/// The items that one undo step shows (`true`) or hides.
type Group = Vec<(Id, bool)>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Design {
    /// A restore inserts a new item, as in yjs and loro.
    Copy,
    /// The latest change of an item decides whether it is visible.
    Revive,
    /// An item is visible if it was shown more often than hidden.
    Count,
}

const DESIGNS: [Design; 3] = [Design::Copy, Design::Revive, Design::Count];

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    RemovesPeersItem,
    RestoresPeersDelete,
    RestoresTwice,
    PeersIgnoreRestore,
    PeersReviveNeighbor,
    PeersIgnoreRedo,
}

#[derive(Clone, Copy)]
enum Change {
    Insert(Option<Id>, char),
    Show(Id, bool),
}

struct Item {
    id: Id,
    character: char,
    degree: i32,
    changed: Id,
}

/// A replicated growable array with undo. It buffers the messages that arrive out of causal order.
struct Editor {
    me: usize,
    design: Design,
    bug: Option<Bug>,
    items: Vec<Item>,
    time: u32,
    clock: [u32; 3],
    buffer: Vec<Update>,
    undos: Vec<Group>,
    redos: Vec<Group>,
    /// Whether the next edit joins the last undo step.
    is_capturing: bool,
}

#[derive(Clone)]
struct Update {
    author: usize,
    /// The author's clock before the operation.
    clock: [u32; 3],
    op: UndoableEdit,
    changes: Vec<(Id, Change)>,
}

impl Editor {
    fn index(&self, id: Id) -> usize {
        self.items
            .iter()
            .position(|item| item.id == id)
            .expect("its insert has arrived")
    }

    fn visible(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(|item| item.degree > 0)
    }

    fn integrate(&mut self, id: Id, change: Change) {
        self.time = self.time.max(id.0);
        match change {
            Change::Insert(left, character) => {
                let start = left.map_or(0, |left| self.index(left) + 1);
                let newer = self.items[start..].iter().take_while(|item| item.id > id);
                let index = start + newer.count();
                let item = Item {
                    id,
                    character,
                    degree: 1,
                    changed: id,
                };
                self.items.insert(index, item);
            }
            Change::Show(target, shows) => {
                let index = self.index(target);
                let item = &mut self.items[index];
                if self.design == Design::Count {
                    item.degree += if shows { 1 } else { -1 };
                } else if id > item.changed {
                    item.degree = shows.into();
                    item.changed = id;
                }
            }
        }
    }

    fn change(&mut self, change: Change, update: &mut Update) -> Id {
        let id = (self.time + 1, self.me);
        self.integrate(id, change);
        update.changes.push((id, change));
        id
    }

    fn edit(&mut self, edit: Edit, update: &mut Update) {
        let ids = Vec::from_iter(self.visible().map(|item| item.id));
        let entry = match edit {
            Edit::Insert(index, character) => {
                let left = index.checked_sub(1).map(|index| ids[index]);
                (self.change(Change::Insert(left, character), update), true)
            }
            Edit::Delete(index) => {
                self.change(Change::Show(ids[index], false), update);
                (ids[index], false)
            }
        };
        match self.undos.last_mut() {
            Some(group) if self.is_capturing => group.push(entry),
            _ => self.undos.push(vec![entry]),
        }
        self.redos.clear();
    }

    /// Reverses an undo step, and returns the step that reverses that.
    fn reverse(&mut self, mut group: Group, update: &mut Update) -> Group {
        let mut inverse = Group::new();
        while let Some((mut id, was_shown)) = group.pop() {
            if self.bug == Some(Bug::RemovesPeersItem) && was_shown {
                id = self.visible().next().map_or(id, |item| item.id);
            }
            if self.bug == Some(Bug::RestoresPeersDelete) && !was_shown {
                id = self
                    .items
                    .iter()
                    .find(|item| item.degree <= 0)
                    .map_or(id, |item| item.id);
            }
            let item = &self.items[self.index(id)];
            if self.design == Design::Copy && !was_shown {
                let copy = self.change(Change::Insert(Some(id), item.character), update);
                let groups = self.undos.iter_mut().chain(&mut self.redos);
                let entries = groups.chain([&mut group]).flatten();
                entries
                    .filter(|entry| entry.0 == id)
                    .for_each(|entry| entry.0 = copy);
                inverse.push((copy, true));
            } else if self.design != Design::Copy || item.degree > 0 {
                self.change(Change::Show(id, !was_shown), update);
                inverse.push((id, !was_shown));
            }
        }
        inverse
    }

    fn integrate_remote(&mut self, update: &Update) {
        for &(id, change) in &update.changes {
            match (self.bug, change) {
                (Some(Bug::PeersIgnoreRestore), Change::Show(_, true)) => {}
                (Some(Bug::PeersIgnoreRedo), Change::Show(_, false))
                    if update.op == UndoableEdit::Redo => {}
                (Some(Bug::PeersReviveNeighbor), Change::Show(_, true)) => {
                    self.integrate(id, change);
                    self.integrate(id, Change::Show(self.items[0].id, true));
                }
                _ => self.integrate(id, change),
            }
        }
        self.clock[update.author] += 1;
    }
}

impl Replicated for Editor {
    type Op = UndoableEdit;
    type Message = Update;
    type Value = String;

    fn ops(&self, fresh: char) -> Vec<UndoableEdit> {
        UndoableEdit::all(self.visible().count(), fresh)
    }

    fn apply(&mut self, op: &UndoableEdit) -> Option<Update> {
        let mut update = Update {
            author: self.me,
            clock: self.clock,
            op: *op,
            changes: Vec::new(),
        };
        match *op {
            UndoableEdit::Edit(edit) => self.edit(edit, &mut update),
            UndoableEdit::Undo => {
                let group = self.undos.pop().unwrap_or_default();
                let inverse = self.reverse(group.clone(), &mut update);
                self.redos.push(inverse);
                if self.bug == Some(Bug::RestoresTwice) {
                    self.undos.push(group);
                }
            }
            UndoableEdit::Redo => {
                let group = self.redos.pop().unwrap_or_default();
                let inverse = self.reverse(group, &mut update);
                self.undos.push(inverse);
            }
        }
        self.is_capturing = matches!(op, UndoableEdit::Edit(_)) && self.time.is_multiple_of(3);
        self.clock[self.me] += 1;
        Some(update)
    }

    fn receive(&mut self, update: &Update) {
        self.buffer.push(update.clone());
        let is_ready =
            |update: &Update, clock: [u32; 3]| (0..3).all(|i| update.clock[i] <= clock[i]);
        while let Some(index) = self
            .buffer
            .iter()
            .position(|update| is_ready(update, self.clock))
        {
            let update = self.buffer.remove(index);
            self.integrate_remote(&update);
        }
    }

    fn value(&self) -> String {
        self.visible().map(|item| item.character).collect()
    }
}

/// Returns a check of editors that start with the text `_`.
fn editors(design: Design, bug: Option<Bug>) -> Convergence<Editor> {
    let new = move |me| {
        let mut editor = Editor {
            me,
            design,
            bug,
            items: Vec::new(),
            time: 0,
            clock: [0; 3],
            buffer: Vec::new(),
            undos: Vec::new(),
            redos: Vec::new(),
            is_capturing: false,
        };
        editor.integrate((0, 0), Change::Insert(None, '_'));
        editor
    };
    Convergence::new(new).satisfies(spec::list_with_undo())
}

#[test]
fn list_with_undo_accepts_each_design() {
    let walks = sized(10, 40);
    for design in DESIGNS {
        for delivery in [Delivery::Causal, Delivery::Any] {
            let check = editors(design, None).named(format!("{design:?}"));
            let check = check.delivery(delivery).operations(1).seed(seed());
            check.walks(walks).walk_operations(30).run().assert_holds();
        }
    }
}

/// Asserts that the specification itself rejects a bug, even where the replicas also diverge.
#[track_caller]
fn assert_rejected(design: Design, bug: Bug, reason: &str) {
    let check = editors(design, Some(bug)).replicas(2).operations(1);
    let checked = Check::from(check.walk_operations(12)).only("list");
    let checked = checked.simulate(Walks::mixed(0, 2_000));
    let report = checked.to_string();
    assert!(report.contains(reason), "{report}");
}

#[test]
fn list_with_undo_rejects_the_reversal_of_a_peers_edit() {
    let check = editors(Design::Copy, Some(Bug::RemovesPeersItem));
    let report = violation(check.operations(2)).to_string();
    assert!(report.contains("no insert or restore of '_'"), "{report}");
    assert_rejected(Design::Revive, Bug::RestoresPeersDelete, "no removal of");
}

#[test]
fn list_with_undo_rejects_a_repeated_restore() {
    assert_rejected(Design::Copy, Bug::RestoresTwice, "no removal of");
}

#[test]
fn list_with_undo_rejects_a_lost_restore() {
    assert_rejected(Design::Revive, Bug::PeersIgnoreRestore, "must be present");
}

#[test]
fn list_with_undo_rejects_a_resurrected_item() {
    assert_rejected(Design::Revive, Bug::PeersReviveNeighbor, "must be absent");
    assert_rejected(Design::Count, Bug::PeersIgnoreRedo, "must be absent");
}
