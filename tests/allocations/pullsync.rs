//! Checks that validating a pullsync chunk does not allocate.

use concord::systems::pullsync::chunk::{self, Kind, kind};

use crate::allocates_nothing;

#[test]
fn chunk_validation_does_not_allocate() {
    for length in [100, 4096] {
        let (address, data) = chunk::new(&vec![7; length]).expect("a payload");
        allocates_nothing("chunk::kind", || {
            assert_eq!(kind(&address.0, &data), Kind::Cac);
        });
    }
}
