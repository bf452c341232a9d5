//! A replica shows an author's second update without having the first. Its difference for a peer that has the first
//! update omits the second.

use yrs::Doc;
use yrs_findings::{deliver, get, put, sync};

fn main() {
    let [a, b, c] = [1, 2, 3].map(Doc::with_client_id);
    let first = put(&a, "x", "a");
    let second = put(&a, "y", "b");
    deliver(&b, &[&first]);
    deliver(&c, &[&second]);
    sync(&c, &b);

    assert_eq!(get(&c, "y").as_deref(), Some("b"));
    // This read is wrong: b has synced from c, so it should have "b" too.
    assert_eq!(get(&b, "y"), None);
    println!("reproduced: a replica shows a value that it does not pass on in a sync");
}
