//! The parts of the glue for foca that differ between its releases.

#![allow(clippy::duplicate_mod, reason = "each release has its own types")]

use serde::{Deserialize, Serialize};

/// The index of a node, and the number of times that it has rejoined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Id(pub usize, pub u8);

macro_rules! early_release {
    ($name:ident) => {
        #[path = "."]
        pub mod $name {
            use ::$name as foca;
            use rand_0_8::{SeedableRng, rngs::SmallRng};

            use super::Id;

            #[path = "foca.rs"]
            pub mod glue;

            impl foca::Identity for Id {
                fn renew(&self) -> Option<Self> {
                    Some(Id(self.0, self.1 + 1))
                }

                fn has_same_prefix(&self, other: &Self) -> bool {
                    self.0 == other.0
                }
            }
        }
    };
}

early_release!(foca_0_11);
early_release!(foca_0_12);

#[path = "."]
pub mod foca_2 {
    use ::foca;
    use rand::{SeedableRng, rngs::SmallRng};

    use super::Id;

    #[path = "foca.rs"]
    pub mod glue;

    impl foca::Identity for Id {
        type Addr = usize;

        fn renew(&self) -> Option<Self> {
            Some(Id(self.0, self.1 + 1))
        }

        fn addr(&self) -> usize {
            self.0
        }

        fn win_addr_conflict(&self, other: &Self) -> bool {
            self.1 > other.1
        }
    }
}
