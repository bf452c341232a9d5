//! Merging a stale map of registers restores an overwritten value.
//!
//! A value carries the clock of the whole map. A merge that brings a new key strips the receiver's own clock from its
//! values, so 'j' loses the write to "x". The stale 'i' still has that write, and therefore seems concurrent with 'j'.

use crdts::CvRDT;
use crdts_findings::registers::{Registers, read, write};

fn main() {
    // The replica a edits as actor 0, and b as actor 1.
    let [mut a, mut b] = <[Registers; 2]>::default();
    write(&mut a, 0, "x", 'a');
    b.merge(a.clone());
    write(&mut b, 1, "y", 'i');
    let stale = b.clone();
    write(&mut b, 1, "y", 'j');

    a.merge(b);
    assert_eq!(read(&a, "y"), ['j']);
    a.merge(stale);
    // This read is wrong: 'j' has overwritten 'i', so it should still be ['j'].
    assert_eq!(read(&a, "y"), ['i', 'j']);
    println!("reproduced: a stale state restores an overwritten value");
}
