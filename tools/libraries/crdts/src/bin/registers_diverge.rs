//! A map of registers diverges permanently if only each actor's operations are in order.
//!
//! The removal covers only the second write. Where the first has arrived, it strips the second value's clock down to
//! that of the first write, and keeps the value. Elsewhere it drops the key, and the late first write then counts as new.
//! The two values now have equal clocks, so a merge takes them for the same write.

use crdts::{CmRDT, CvRDT};
use crdts_findings::registers::{Registers, read, remove_key, write};

fn main() {
    // The replica a edits as actor 0, and b as actor 1.
    let [mut a, mut b, mut c] = <[Registers; 3]>::default();
    let first = write(&mut a, 0, "x", 'a');
    b.apply(first.clone());
    let second = write(&mut b, 1, "x", 'i');
    // c removes the key before it has the first write.
    c.apply(second.clone());
    let removal = remove_key(&mut c, "x");
    c.apply(first);
    a.apply(second);
    a.apply(removal);

    // Not even a merge in each direction reconciles the two.
    a.merge(c.clone());
    c.merge(a.clone());
    // The two reads should be equal. The removal had seen 'i', which had overwritten 'a'.
    assert_eq!(read(&a, "x"), ['i']);
    assert_eq!(read(&c, "x"), ['a']);
    println!("reproduced: two replicas with the same operations differ, also after merges");
}
