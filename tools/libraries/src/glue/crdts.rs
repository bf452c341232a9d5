//! Types of `crdts`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::Hash;

use concord::crdt::spec::{self, Edit, MapOp, SetOp};
use concord::crdt::{Convergence, Replicated};
use crdts::{CmRDT, CvRDT, List, MVReg, Map, Orswot, PNCounter};

use super::KEYS;

type Actor = u8;
type Entries = BTreeMap<&'static str, BTreeSet<char>>;
pub type Registers = Map<&'static str, MVReg<char, Actor>, Actor>;
pub type Sets = Map<&'static str, Orswot<char, Actor>, Actor>;

/// A way to use an operation-based type.
pub trait Data: CmRDT<Op: Clone> + Default + Clone + 'static {
    type Call: Clone + Eq + Hash + Debug;
    type Value: Clone + Eq + Hash + Debug;

    fn calls(&self, fresh: char) -> Vec<Self::Call>;
    fn prepare(&self, call: &Self::Call, actor: Actor) -> Self::Op;
    fn value(&self) -> Self::Value;
}

pub struct Replica<T> {
    data: T,
    actor: Actor,
}

pub enum Message<T: CmRDT> {
    Op(T::Op),
    /// A state with `CvRDT::merge`, which not every type has.
    State(T, fn(&mut T, T)),
}

impl<T: Data> Replicated for Replica<T> {
    type Op = T::Call;
    type Message = Message<T>;
    type Value = T::Value;

    fn ops(&self, fresh: char) -> Vec<T::Call> {
        self.data.calls(fresh)
    }

    fn apply(&mut self, call: &T::Call) -> Option<Message<T>> {
        let message = Message::Op(self.data.prepare(call, self.actor));
        self.receive(&message);
        Some(message)
    }

    fn receive(&mut self, message: &Message<T>) {
        match message {
            Message::Op(op) => self.data.apply(op.clone()),
            Message::State(state, merge) => merge(&mut self.data, state.clone()),
        }
    }

    fn value(&self) -> T::Value {
        self.data.value()
    }
}

fn by_operations<T: Data>() -> Convergence<Replica<T>> {
    Convergence::new(|index| Replica {
        data: T::default(),
        actor: index as Actor,
    })
}

fn check<T: Data + CvRDT>(merges: usize) -> Convergence<Replica<T>> {
    let state = |replica: &Replica<T>| Message::State(replica.data.clone(), T::merge);
    by_operations().merges(merges, state)
}

pub fn counter(merges: usize) -> Convergence<Replica<PNCounter<Actor>>> {
    check(merges).satisfies(spec::counter())
}

pub fn set(merges: usize) -> Convergence<Replica<Orswot<u8, Actor>>> {
    check(merges).satisfies(spec::add_wins_set())
}

pub fn register(merges: usize) -> Convergence<Replica<MVReg<char, Actor>>> {
    check(merges).satisfies(spec::multi_value_register())
}

pub fn registers(merges: usize) -> Convergence<Replica<Registers>> {
    check(merges)
}

pub fn sets(merges: usize) -> Convergence<Replica<Sets>> {
    check(merges)
}

pub fn list() -> Convergence<Replica<List<char, Actor>>> {
    by_operations().satisfies(spec::list())
}

impl Data for PNCounter<Actor> {
    type Call = i64;
    type Value = i64;

    fn calls(&self, _: char) -> Vec<i64> {
        vec![1, -1]
    }

    fn prepare(&self, amount: &i64, actor: Actor) -> Self::Op {
        match amount.is_positive() {
            true => self.inc(actor),
            false => self.dec(actor),
        }
    }

    fn value(&self) -> i64 {
        self.read().try_into().unwrap()
    }
}

impl Data for Orswot<u8, Actor> {
    type Call = SetOp<u8>;
    type Value = BTreeSet<u8>;

    fn calls(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0, 1], &self.value())
    }

    fn prepare(&self, call: &SetOp<u8>, actor: Actor) -> Self::Op {
        match *call {
            SetOp::Add(item) => self.add(item, self.read_ctx().derive_add_ctx(actor)),
            SetOp::Remove(item) => self.rm(item, self.contains(&item).derive_rm_ctx()),
        }
    }

    fn value(&self) -> BTreeSet<u8> {
        BTreeSet::from_iter(self.read().val)
    }
}

impl Data for MVReg<char, Actor> {
    type Call = char;
    type Value = BTreeSet<char>;

    fn calls(&self, fresh: char) -> Vec<char> {
        vec![fresh]
    }

    fn prepare(&self, item: &char, actor: Actor) -> Self::Op {
        self.write(*item, self.read_ctx().derive_add_ctx(actor))
    }

    fn value(&self) -> BTreeSet<char> {
        BTreeSet::from_iter(self.read().val)
    }
}

impl Data for Registers {
    type Call = MapOp<&'static str, char>;
    type Value = Entries;

    fn calls(&self, fresh: char) -> Vec<Self::Call> {
        MapOp::all(KEYS, fresh, &self.value())
    }

    fn prepare(&self, call: &Self::Call, actor: Actor) -> Self::Op {
        match *call {
            MapOp::Put(key, item) => {
                let context = self.get(&key).derive_add_ctx(actor);
                self.update(key, context, |register, context| {
                    register.write(item, context)
                })
            }
            MapOp::Remove(key) => self.rm(key, self.get(&key).derive_rm_ctx()),
        }
    }

    fn value(&self) -> Entries {
        self.iter()
            .map(|it| (*it.val.0, it.val.1.value()))
            .collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SetsOp {
    Add(&'static str, char),
    Remove(&'static str, char),
    RemoveKey(&'static str),
}

impl Data for Sets {
    type Call = SetsOp;
    type Value = Entries;

    fn calls(&self, fresh: char) -> Vec<SetsOp> {
        let mut calls = Vec::from(KEYS.map(|key| SetsOp::Add(key, fresh)));
        for (key, items) in self.value() {
            calls.extend(items.into_iter().map(|item| SetsOp::Remove(key, item)));
            calls.push(SetsOp::RemoveKey(key));
        }
        calls
    }

    fn prepare(&self, call: &SetsOp, actor: Actor) -> Self::Op {
        let context = self.read_ctx().derive_add_ctx(actor);
        match *call {
            SetsOp::Add(key, item) => {
                self.update(key, context, |set, context| set.add(item, context))
            }
            SetsOp::Remove(key, item) => self.update(key, context, |set, _| {
                set.rm(item, set.contains(&item).derive_rm_ctx())
            }),
            SetsOp::RemoveKey(key) => self.rm(key, self.get(&key).derive_rm_ctx()),
        }
    }

    fn value(&self) -> Entries {
        let members = |set: &Orswot<char, Actor>| BTreeSet::from_iter(set.read().val);
        self.iter()
            .map(|it| (*it.val.0, members(it.val.1)))
            .collect()
    }
}

impl Data for List<char, Actor> {
    type Call = Edit;
    type Value = String;

    fn calls(&self, fresh: char) -> Vec<Edit> {
        Edit::all(self.len(), fresh)
    }

    fn prepare(&self, edit: &Edit, actor: Actor) -> Self::Op {
        match *edit {
            Edit::Insert(index, item) => self.insert_index(index, item, actor),
            Edit::Delete(index) => self.delete_index(index, actor).unwrap(),
        }
    }

    fn value(&self) -> String {
        self.iter().collect()
    }
}
