//! Properties, compiled to one bit per predicate.

/// The properties that a search checks.
pub struct CompiledProperties {
    pub claims: Vec<Expectation>,
    /// The number of action kinds.
    pub kinds: usize,
    /// The bit mask of the predicates of all `always` properties.
    pub(crate) invariants: u64,
    reached: u64,
    /// The bit mask of the trigger predicates of all `leads_to` properties.
    triggers: u64,
}

/// A compiled property, which refers to its predicates by bit index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// An `always`, decided by a state in which the predicate is false.
    Always(u32),
    /// A `sometimes`, decided by a state in which the predicate is true.
    Sometimes(u32),
    /// A `leads_to` or `eventually` property: its trigger predicate (`None` for `eventually`) and its goal predicate.
    LeadsTo(Option<u32>, u32),
    /// An `eventually_always` property, whose predicate must eventually hold forever.
    Stays(u32),
}

impl Expectation {
    /// Returns the bit mask of this property's predicates.
    pub fn mask(self) -> u64 {
        match self {
            Self::Always(bit) | Self::Sometimes(bit) | Self::Stays(bit) => 1 << bit,
            Self::LeadsTo(from, to) => from.map_or(0, |from| 1 << from) | 1 << to,
        }
    }

    /// Returns whether a state with these predicate values decides a safety property, or triggers a `leads_to`.
    pub fn is_settled_by(self, bits: u64) -> bool {
        match self {
            Expectation::Always(bit) => bits >> bit & 1 == 0,
            Expectation::Sometimes(bit) | Expectation::LeadsTo(Some(bit), _) => {
                bits >> bit & 1 == 1
            }
            Expectation::LeadsTo(..) | Expectation::Stays(_) => false,
        }
    }
}

impl CompiledProperties {
    pub(crate) fn new(claims: Vec<Expectation>, kinds: usize) -> Self {
        let (mut invariants, mut reached, mut triggers) = (0, 0, 0);
        for claim in &claims {
            match claim {
                Expectation::Always(bit) => invariants |= 1 << bit,
                Expectation::Sometimes(bit) => reached |= 1 << bit,
                Expectation::LeadsTo(Some(bit), _) => triggers |= 1 << bit,
                Expectation::LeadsTo(..) | Expectation::Stays(_) => {}
            }
        }
        CompiledProperties {
            claims,
            kinds,
            invariants,
            reached,
            triggers,
        }
    }

    /// Records `state` in `found` for each still undecided property that its predicate values `bits` decide.
    #[inline]
    pub fn settle(&self, found: &mut [Option<u32>], state: u32, bits: u64, unsettled: u64) {
        if (self.invariants & !bits | (self.reached | self.triggers) & bits) & unsettled == 0 {
            return;
        }
        for (claim, found) in self.claims.iter().zip(found) {
            if found.is_none() && claim.is_settled_by(bits) {
                *found = Some(state);
            }
        }
    }

    pub(crate) fn has_liveness(&self) -> bool {
        self.live() != 0
    }

    /// Returns the bit mask of the predicates of all liveness properties.
    pub fn live(&self) -> u64 {
        let all = self.claims.iter().fold(0, |all, claim| all | claim.mask());
        all & !(self.invariants | self.reached)
    }

    /// Returns the bit mask of the predicates that the search must still evaluate: those of undecided and liveness
    /// properties.
    pub fn open(&self, found: &[Option<u32>]) -> u64 {
        self.unsettled(found) | self.live()
    }

    /// Returns the bit mask of the predicates of the properties that no state has decided yet.
    pub(crate) fn unsettled(&self, found: &[Option<u32>]) -> u64 {
        let claims = self.claims.iter().zip(found);
        let open = claims.filter(|(_, found)| found.is_none());
        open.fold(0, |all, (claim, _)| all | claim.mask())
    }
}
