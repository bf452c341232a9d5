//! Tests that `#[provable]` accepts the documented syntax: every module here must compile, in each of its forms.

#![allow(
    dead_code,
    clippy::all,
    reason = "these modules cover syntax, and most of their code never runs"
)]

use concord_checker::crdt::Convergence;
use concord_prove::{Proof, op_replica, provable, state_replica};

#[provable(pub const LIMIT: u64 = 9;)]
#[variant(keeps_less, "A merge keeps the smaller count.", { max } => { min })]
mod state_based {
    use concord_prove::prelude::*;

    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Counter(Map<u64, u64>);

    impl StateBased for Counter {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, me: u64, amount: &u64) {
            ensure("is_small", *amount <= LIMIT);
            self.0.update(me, |count| *count += *amount);
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0, |_, a, b| *a = (*a).max(*b));
        }
    }
}

#[provable]
mod op_based {
    use concord_prove::prelude::*;

    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum Edit {
        Add(u8),
        Remove { element: u8 },
        Nothing,
    }

    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Edits {
        applied: Set<(u32, Edit)>,
    }

    impl OpBased for Edits {
        type Id = u32;
        type Op = Edit;
        type Message = (u32, Edit);

        fn prepare(&self, me: u32, edit: &Edit) -> (u32, Edit) {
            (me, *edit)
        }

        fn apply(&mut self, message: &(u32, Edit)) {
            self.applied.insert(*message);
        }
    }
}

#[provable]
mod state_machine {
    use std::cmp::Ordering;

    use concord_prove::prelude::*;

    use super::state_based::Counter;

    #[derive(Clone, Default, PartialEq)]
    pub struct Machine {
        counter: Counter,
        unsigned: (u8, u16, u32),
        signed: (i8, i16, i32),
        last: Option<i64>,
        is_open: bool,
    }

    impl StateMachine for Machine {
        type Op = List<i64, 2>;

        fn update(&mut self, items: &List<i64, 2>) {
            for item in items.iter() {
                self.last = Some(*item);
            }
        }
    }

    fn integers(a: u64, b: u64, small: u8) -> Option<u64> {
        let mut n: u64 = (a + b - 1) * b / a % b;
        n += u64::from(small);
        n -= a.min(b);
        n *= a.max(b);
        n /= a.saturating_add(b).saturating_sub(b).saturating_mul(b);
        n %= a.wrapping_add(b).wrapping_sub(b).wrapping_mul(b);
        assert!(n != u64::MIN && n < u64::MAX);
        assert!(matches!(a.cmp(&b), Ordering::Less));
        let negated = u64::try_from(-i128::from(n)).ok()?;
        negated.checked_add(a)?.checked_sub(a)?.checked_mul(a)
    }

    fn maps(map: &mut Map<u64, u64>, key: u64) -> bool {
        map.set(key, map.get(key));
        map.retain(|key, value| key < *value);
        assert!(map.sum(|_, value| *value) >= i128::from(map.count()));
        map.is_empty() || map.all(|_, value| *value > 0) || map.any(|key, _| key == 0)
    }

    fn sets(set: &mut Set<u64>, other: &Set<u64>, key: u64) -> bool {
        set.remove(key);
        set.merge(other);
        set.retain(|key| other.contains(key));
        assert!(joined(|| set.count() > 0));
        set.is_empty() || set.all(|key| key > 0) || set.any(|key| key == 0)
    }
}

/// A record with four or more flags, options and enums expands to a third, lazy form.
#[provable]
#[variant(needs_both, "A merge drops a flag that one side lacks.", { || other.is_read } => { && other.is_read })]
mod record {
    use concord_prove::prelude::*;

    #[derive(Clone, Copy, Default, PartialEq)]
    pub enum Folder {
        #[default]
        Inbox,
        Archive,
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Mail {
        is_read: bool,
        is_selected: bool,
        label: Option<u8>,
        folder: Folder,
    }

    impl StateBased for Mail {
        type Id = ();
        type Op = Option<u8>;

        fn update(&mut self, _me: (), label: &Option<u8>) {
            self.is_read = true;
            self.is_selected = !self.is_selected;
            if matches!(self.folder, Folder::Inbox) && self.label.is_none() {
                self.label = *label;
                self.folder = Folder::Archive;
            }
        }

        fn merge(&mut self, other: &Self) {
            self.is_read = self.is_read || other.is_read;
        }

        fn is_equivalent(&self, other: &Self) -> bool {
            self.is_read == other.is_read
        }
    }
}

/// The expansion calls each query, and must still compile if a proof cannot call one.
#[provable]
mod queries {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Tags(Set<u64>);

    impl OpBased for Tags {
        type Id = ();
        type Op = u64;
        type Message = u64;

        fn prepare(&self, _me: (), tag: &u64) -> u64 {
            *tag
        }

        fn apply(&mut self, tag: &u64) {
            self.0.insert(*tag);
        }

        fn subsumes(&self, other: &Self) -> bool {
            other.0.all(|tag| self.has(tag))
        }

        fn is_equivalent(&self, other: &Self) -> bool {
            self.subsumes(other) && other.subsumes(self)
        }
    }

    impl Tags {
        pub fn has(&self, tag: u64) -> bool {
            self.0.contains(tag)
        }

        pub fn has_nth(&self, tags: &[u64], index: usize) -> bool {
            self.has(tags[index])
        }

        pub fn has_any(&self, is_wanted: impl Fn(u64) -> bool) -> bool {
            self.0.any(|tag| is_wanted(tag))
        }

        /// # Panics
        ///
        /// If the tag is missing.
        pub fn require(&self, tag: u64) {
            assert!(self.has(tag));
        }
    }

    pub trait Overlap {
        fn overlaps(&self, other: &Self) -> bool;
    }

    impl Overlap for Tags {
        fn overlaps(&self, other: &Self) -> bool {
            self.0.any(|tag| other.has(tag))
        }
    }
}

#[test]
fn modules_yield_proofs_with_their_variants() {
    let _ = Convergence::new(state_replica::<state_based::Counter>);
    let _ = Convergence::new(op_replica::<op_based::Edits>);
    let proofs = [
        Proof::new::<state_based::Counter>("state_based"),
        Proof::new::<state_based::keeps_less::Counter>("variant"),
        Proof::new::<op_based::Edits>("op_based"),
        Proof::new::<state_machine::Machine>("state_machine"),
        Proof::new::<record::Mail>("record"),
        Proof::new::<queries::Tags>("queries"),
    ];
    let variants = Vec::from_iter(proofs.iter().flat_map(Proof::variants));
    assert_eq!(
        Vec::from_iter(variants.iter().map(Proof::name)),
        ["state_based@keeps_less", "record@needs_both"]
    );
}
