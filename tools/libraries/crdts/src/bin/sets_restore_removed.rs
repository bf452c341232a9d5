//! A map of sets restores a removed member if only each actor's operations are in order.
//!
//! A member's removal that arrives before its addition waits inside the nested set. Removing the key drops that set
//! together with the waiting removal, so nothing cancels the late addition.

use crdts::CmRDT;
use crdts_findings::sets::{Sets, add, read, remove_key, remove_member};

fn main() {
    // The replica a edits as actor 0, and b as actor 1.
    let [mut a, mut b, mut c] = <[Sets; 3]>::default();
    let addition = add(&mut a, 0, "x", 'a');
    b.apply(addition.clone());
    let member_removal = remove_member(&mut b, 1, "x", 'a');
    // c removes the key before it has the addition.
    c.apply(member_removal.clone());
    let key_removal = remove_key(&mut c, "x");
    c.apply(addition);
    a.apply(member_removal);
    a.apply(key_removal);

    assert_eq!(read(&a, "x"), []);
    // This read is wrong: c has applied the removal of 'a', so its set should be empty too.
    assert_eq!(read(&c, "x"), ['a']);
    println!("reproduced: a removed member returns at one replica");
}
