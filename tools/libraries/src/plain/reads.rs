//! The result of a program for a CRDT library.

use std::fmt::Debug;

/// Two reads that must be equal, before and after a further full sync.
pub struct Reads {
    pub before: [String; 2],
    pub after: [String; 2],
}

impl Reads {
    /// Reads two replicas, syncs them in both directions twice, and reads them again.
    pub(super) fn of<R, V: Debug>(
        mut replicas: [R; 2],
        read: impl Fn(&R) -> V,
        sync: impl Fn(&R, &mut R),
    ) -> Self {
        let reads = |replicas: &[R; 2]| replicas.each_ref().map(|it| format!("{:?}", read(it)));
        let before = reads(&replicas);
        let [one, other] = &mut replicas;
        for _ in 0..2 {
            sync(one, other);
            sync(other, one);
        }
        let after = reads(&replicas);
        Reads { before, after }
    }
}
