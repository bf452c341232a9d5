//! Merging a stale map of sets changes the value.

use crdts::CvRDT;
use crdts_findings::sets::{Sets, add, read, remove_key, remove_member};

fn main() {
    let [mut a, mut b] = <[Sets; 2]>::default();
    add(&mut a, 0, "x", 'a');
    b.merge(a.clone());
    add(&mut a, 0, "x", 'b');
    remove_member(&mut b, 1, "x", 'a');
    let stale = b.clone();
    remove_key(&mut b, "x");

    a.merge(b);
    assert_eq!(read(&a, "x"), ['a', 'b']);
    a.merge(stale);
    assert_eq!(read(&a, "x"), ['b']);
    println!("reproduced: a removed member disappears only when a stale state arrives");
}
