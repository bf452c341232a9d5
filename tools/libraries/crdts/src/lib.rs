//! Edits the maps of `crdts`. Each edit is applied at its author, and returns the operation for the other replicas.
//!
//! An `actor` is the id of the replica that edits: the programs use 0 for `a`, and 1 for `b`. A clock such as
//! `{0: 1, 1: 2}` covers the first edit of actor 0 and the first two of actor 1. Removing a key needs no actor.

/// A map of multi-value registers.
pub mod registers {
    use crdts::{CmRDT, MVReg, Map};

    pub type Registers = Map<&'static str, MVReg<char, u8>, u8>;
    type Op = <Registers as CmRDT>::Op;

    pub fn write(map: &mut Registers, actor: u8, key: &'static str, value: char) -> Op {
        let context = map.get(&key).derive_add_ctx(actor);
        let op = map.update(key, context, |register, context| {
            register.write(value, context)
        });
        map.apply(op.clone());
        op
    }

    pub fn remove_key(map: &mut Registers, key: &'static str) -> Op {
        let op = map.rm(key, map.get(&key).derive_rm_ctx());
        map.apply(op.clone());
        op
    }

    /// Returns the concurrent values of a key, sorted. Panics if the key is absent.
    pub fn read(map: &Registers, key: &'static str) -> Vec<char> {
        let mut values = map.get(&key).val.unwrap().read().val;
        values.sort();
        values
    }
}

/// A map of observed-remove sets.
pub mod sets {
    use crdts::{CmRDT, Map, Orswot};

    pub type Sets = Map<&'static str, Orswot<char, u8>, u8>;
    type Op = <Sets as CmRDT>::Op;

    pub fn add(map: &mut Sets, actor: u8, key: &'static str, member: char) -> Op {
        let context = map.read_ctx().derive_add_ctx(actor);
        let op = map.update(key, context, |set, context| set.add(member, context));
        map.apply(op.clone());
        op
    }

    pub fn remove_member(map: &mut Sets, actor: u8, key: &'static str, member: char) -> Op {
        let context = map.read_ctx().derive_add_ctx(actor);
        let op = map.update(key, context, |set, _| {
            set.rm(member, set.contains(&member).derive_rm_ctx())
        });
        map.apply(op.clone());
        op
    }

    pub fn remove_key(map: &mut Sets, key: &'static str) -> Op {
        let op = map.rm(key, map.get(&key).derive_rm_ctx());
        map.apply(op.clone());
        op
    }

    /// Returns the members under a key, sorted. Panics if the key is absent.
    pub fn read(map: &Sets, key: &'static str) -> Vec<char> {
        let mut members = Vec::from_iter(map.get(&key).val.unwrap().read().val);
        members.sort();
        members
    }
}
