//! Compares the in-memory store with a plain list of its writes, on arbitrary request sequences.

use common::cases;
use proptest::collection::vec;
use proptest::prelude::*;

use super::InMemory;
use super::calls::{agrees, call};

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn memory_store_matches_the_oracle(calls in vec(call(), 0..60)) {
        agrees::<InMemory>(&calls)?;
    }
}
