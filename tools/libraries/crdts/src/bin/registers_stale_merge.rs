//! Merging a stale map of registers restores an overwritten value.

use crdts::CvRDT;
use crdts_findings::registers::{Registers, read, write};

fn main() {
    let [mut a, mut b] = <[Registers; 2]>::default();
    write(&mut a, 0, "x", 'a');
    b.merge(a.clone());
    write(&mut b, 1, "y", 'i');
    let stale = b.clone();
    write(&mut b, 1, "y", 'j');

    a.merge(b);
    assert_eq!(read(&a, "y"), ['j']);
    a.merge(stale);
    assert_eq!(read(&a, "y"), ['i', 'j']);
    println!("reproduced: a stale state restores an overwritten value");
}
