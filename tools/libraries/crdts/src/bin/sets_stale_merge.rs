//! Merging a stale map of sets changes the value.
//!
//! A key's clock keeps only each actor's latest edit. When a merge finds the key removed, the concurrent addition of 'b'
//! hides the same actor's addition of 'a', so both stay. The stale state still has the nested set, whose merge removes 'a'.

use crdts::CvRDT;
use crdts_findings::sets::{Sets, add, read, remove_key, remove_member};

fn main() {
    // The replica a edits as actor 0, and b as actor 1.
    let [mut a, mut b] = <[Sets; 2]>::default();
    add(&mut a, 0, "x", 'a');
    b.merge(a.clone());
    add(&mut a, 0, "x", 'b');
    remove_member(&mut b, 1, "x", 'a');
    let stale = b.clone();
    remove_key(&mut b, "x");

    a.merge(b);
    // This read is wrong: b has removed 'a', so it should already be ['b'].
    assert_eq!(read(&a, "x"), ['a', 'b']);
    a.merge(stale);
    assert_eq!(read(&a, "x"), ['b']);
    println!("reproduced: a removed member disappears only when a stale state arrives");
}
