//! Compares the database with a plain list of its writes, on arbitrary request sequences.

use common::cases;
use proptest::collection::vec;
use proptest::prelude::*;

use super::calls::{agrees, call};
use super::{OnFile, OnSimulated};

proptest! {
    #![proptest_config(cases(40))]

    #[test]
    fn simulated_disk_store_matches_the_oracle(calls in vec(call(), 0..60)) {
        agrees::<OnSimulated>(&calls)?;
    }
}

proptest! {
    #![proptest_config(cases(5))]

    #[test]
    fn file_store_matches_the_oracle(calls in vec(call(), 0..40)) {
        agrees::<OnFile>(&calls)?;
    }
}
