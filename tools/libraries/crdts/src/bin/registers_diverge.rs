//! A map of registers diverges permanently if only each actor's operations are in order.

use crdts::{CmRDT, CvRDT};
use crdts_findings::registers::{Registers, read, remove_key, write};

fn main() {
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
    assert_eq!(read(&a, "x"), ['i']);
    assert_eq!(read(&c, "x"), ['a']);
    println!("reproduced: two replicas with the same operations differ, also after merges");
}
