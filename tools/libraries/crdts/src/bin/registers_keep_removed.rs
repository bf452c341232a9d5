//! Under causal delivery, a map of registers keeps a value whose key was removed concurrently with another write.
//!
//! A value carries the clock of the whole map, but a removal covers only the edits of its key. The clock of 'i' also has
//! the write to "x", so the value survives wherever a concurrent write keeps its key alive.

use crdts::CmRDT;
use crdts_findings::registers::{Registers, read, remove_key, write};

fn main() {
    // The replica a edits as actor 0, and b as actor 1.
    let [mut a, mut b] = <[Registers; 2]>::default();
    let a1 = write(&mut a, 0, "x", 'a');
    let a2 = write(&mut a, 0, "y", 'b');
    b.apply(a1);
    let b1 = write(&mut b, 1, "y", 'i');
    let b2 = remove_key(&mut b, "y");
    a.apply(b1);
    a.apply(b2);
    b.apply(a2);

    // The first read is wrong: b has removed 'i', so both should be ['b'].
    assert_eq!(read(&a, "y"), ['b', 'i']);
    assert_eq!(read(&b, "y"), ['b']);
    println!("reproduced: one replica still shows a value that the remove had seen");
}
