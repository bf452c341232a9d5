//! Findings in `crdts`.

use std::collections::BTreeSet;

use crdts::{CmRDT, CvRDT, MVReg, Map, Orswot};

use super::Reads;

type Registers = Map<&'static str, MVReg<char, u8>, u8>;
type Sets = Map<&'static str, Orswot<char, u8>, u8>;
type Op<T> = <T as CmRDT>::Op;

/// Applies an operation at its author, and returns it.
fn applied<T: CmRDT<Op: Clone>>(replica: &mut T, op: T::Op) -> T::Op {
    replica.apply(op.clone());
    op
}

fn merge<T: CvRDT + Clone>(from: &T, to: &mut T) {
    to.merge(from.clone());
}

fn write(map: &mut Registers, actor: u8, key: &'static str, item: char) -> Op<Registers> {
    let context = map.get(&key).derive_add_ctx(actor);
    let op = map.update(key, context, |register, context| {
        register.write(item, context)
    });
    applied(map, op)
}

fn remove_register(map: &mut Registers, key: &'static str) -> Op<Registers> {
    let op = map.rm(key, map.get(&key).derive_rm_ctx());
    applied(map, op)
}

fn compare_registers(replicas: [Registers; 2], key: &'static str) -> Reads {
    let read = |map: &Registers| Some(BTreeSet::from_iter(map.get(&key).val?.read().val));
    Reads::of(replicas, read, merge)
}

pub fn registers_in_causal_order() -> Reads {
    let [mut a, mut b] = <[Registers; 2]>::default();
    let (a1, a2) = (write(&mut a, 0, "x", 'a'), write(&mut a, 0, "y", 'b'));
    b.apply(a1);
    a.apply(write(&mut b, 1, "y", 'i'));
    a.apply(remove_register(&mut b, "y"));
    b.apply(a2);
    compare_registers([a, b], "y")
}

pub fn registers_in_sender_order() -> Reads {
    let [mut a, mut b, mut c] = <[Registers; 3]>::default();
    let a1 = write(&mut a, 0, "x", 'a');
    b.apply(a1.clone());
    let b1 = write(&mut b, 1, "x", 'i');
    c.apply(b1.clone());
    let c1 = remove_register(&mut c, "x");
    c.apply(a1);
    a.apply(b1);
    a.apply(c1);
    compare_registers([a, c], "x")
}

pub fn registers_by_merges() -> Reads {
    let [mut a, mut b] = <[Registers; 2]>::default();
    write(&mut a, 0, "x", 'a');
    merge(&a, &mut b);
    write(&mut b, 1, "y", 'i');
    let earlier = b.clone();
    write(&mut b, 1, "y", 'j');
    merge(&b, &mut a);
    merge(&earlier, &mut a);
    compare_registers([a, b], "y")
}

fn add(map: &mut Sets, actor: u8, item: char) -> Op<Sets> {
    let context = map.read_ctx().derive_add_ctx(actor);
    let op = map.update("x", context, |set, context| set.add(item, context));
    applied(map, op)
}

fn remove_member(map: &mut Sets, actor: u8, item: char) -> Op<Sets> {
    let context = map.read_ctx().derive_add_ctx(actor);
    let op = map.update("x", context, |set, _| {
        set.rm(item, set.contains(&item).derive_rm_ctx())
    });
    applied(map, op)
}

fn remove_set(map: &mut Sets) -> Op<Sets> {
    let op = map.rm("x", map.get(&"x").derive_rm_ctx());
    applied(map, op)
}

fn compare_sets(replicas: [Sets; 2]) -> Reads {
    let read = |map: &Sets| Some(BTreeSet::from_iter(map.get(&"x").val?.read().val));
    Reads::of(replicas, read, merge)
}

pub fn sets_in_sender_order() -> Reads {
    let [mut a, mut b, mut c] = <[Sets; 3]>::default();
    let a1 = add(&mut a, 0, 'a');
    b.apply(a1.clone());
    let b1 = remove_member(&mut b, 1, 'a');
    c.apply(b1.clone());
    let c1 = remove_set(&mut c);
    c.apply(a1);
    a.apply(b1);
    a.apply(c1);
    compare_sets([a, c])
}

/// Compares one replica before and after it merges an older state.
pub fn sets_by_merges() -> Reads {
    let [mut a, mut b] = <[Sets; 2]>::default();
    add(&mut a, 0, 'a');
    merge(&a, &mut b);
    add(&mut a, 0, 'b');
    remove_member(&mut b, 1, 'a');
    let earlier = b.clone();
    remove_set(&mut b);
    merge(&b, &mut a);
    let before = a.clone();
    merge(&earlier, &mut a);
    compare_sets([before, a])
}
