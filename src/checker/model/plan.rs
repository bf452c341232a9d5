//! A model's claims, laid out for the search.

use stateright::Model;

use crate::checker::{Checkable, Claim, Goal, Predicate, Wanted};
use crate::search::edges::Instance;
use crate::search::pool::ThreadPool;
use crate::search::visited::fingerprint;

/// Most predicates in one model: their values in a state are the bits of one word.
const MAX_PREDICATES: usize = 64;

/// Why a model with both is refused.
pub(crate) const SYMMETRY_WITH_LIVENESS: &str = "symmetry cannot be used with claims about liveness: among \
    representatives, a cycle does not tell whether one node is starved or all take turns. Check these claims without it";

/// Why symmetry is refused for most models.
pub(crate) const NO_SYMMETRY: &str = "it declares no interchangeable nodes";

/// A model with its claims and kinds asked for once.
pub(crate) struct Plan<'m, M: Checkable> {
    pub(crate) model: &'m M,
    pub(crate) kinds: Vec<&'static str>,
    pub(crate) claims: Vec<Claim<M>>,
    predicates: Vec<Predicate<M>>,
    /// The claims as bits.
    pub(crate) compiled: CompiledProperties,
    pub(crate) has_liveness: bool,
    /// Kinds to which some claim owes fairness.
    fair: Vec<bool>,
}

impl<'m, M: Checkable> Plan<'m, M> {
    pub(crate) fn new(model: &'m M) -> Self {
        Self::of_claims(model, model.claims())
    }

    /// Without the claims about liveness.
    pub(crate) fn of_safety(model: &'m M) -> Self {
        let mut claims = model.claims();
        claims.retain(|claim| !claim.goal.is_liveness());
        Self::of_claims(model, claims)
    }

    fn of_claims(model: &'m M, claims: Vec<Claim<M>>) -> Self {
        let kinds = model.kinds();
        let mut predicates = Vec::new();
        let mut compiled = Vec::new();
        let mut fair = vec![false; kinds.len()];
        for (index, claim) in claims.iter().enumerate() {
            let bit = predicates.len() as u32;
            compiled.push(match claim.goal {
                Goal::Always(_) => Expectation::Always(bit),
                Goal::Sometimes(_) => Expectation::Sometimes(bit),
                Goal::Eventually(_) if model.is_for_good(index) => Expectation::Stays(bit),
                Goal::Eventually(_) => Expectation::LeadsTo(None, bit),
                Goal::LeadsTo(..) => Expectation::LeadsTo(Some(bit), bit + 1),
            });
            match claim.goal {
                Goal::Always(p) | Goal::Sometimes(p) | Goal::Eventually(p) => predicates.push(p),
                Goal::LeadsTo(p, q) => predicates.extend([p, q]),
            }
            for name in claim.fairness.weak.iter().chain(claim.fairness.strong) {
                assert!(
                    model.knows(name),
                    "claim {} is fair to {name}, which is no kind of action",
                    claim.name
                );
                if let Some(kind) = kinds.iter().position(|kind| kind == name) {
                    fair[kind] |= claim.goal.is_liveness();
                }
            }
        }
        assert!(
            predicates.len() <= MAX_PREDICATES,
            "a model has at most {MAX_PREDICATES} predicates, not {}",
            predicates.len()
        );
        let compiled = CompiledProperties::new(compiled, kinds.len());
        Plan {
            model,
            kinds,
            claims,
            predicates,
            has_liveness: compiled.has_liveness(),
            compiled,
            fair,
        }
    }

    /// The values in `state` of the predicates whose bits are `open`, one bit each.
    pub(crate) fn evaluate(&self, state: &M::State, open: u64) -> u64 {
        let mut bits = 0;
        for (bit, predicate) in self.predicates.iter().enumerate() {
            if open >> bit & 1 == 1 {
                bits |= u64::from(predicate(self.model, state)) << bit;
            }
        }
        bits
    }

    /// What the search knows a state by. It goes on with the state itself, so its paths are those of the model.
    #[inline(always)]
    pub(crate) fn fingerprint(&self, state: &M::State) -> u64 {
        let Some(representative) = self.model.representative(state) else {
            return fingerprint(state);
        };
        assert!(!self.has_liveness, "{SYMMETRY_WITH_LIVENESS}");
        fingerprint(&representative)
    }

    /// What a model with parts is asked for.
    pub(crate) fn wanted(&self, pool: ThreadPool) -> Wanted<M> {
        Wanted {
            predicates: self.predicates.clone(),
            fair: self.fair.clone(),
            has_liveness: self.has_liveness,
            pool,
        }
    }

    /// The index of the kind of `action`.
    pub(crate) fn kind(&self, action: &M::Action) -> usize {
        let name = self.model.kind_of(action);
        let mut kinds = self.kinds.iter();
        // Most models name a kind by one literal: then there is nothing to read.
        let kind = kinds
            .position(|kind| std::ptr::eq(*kind, name))
            .or_else(|| self.kinds.iter().position(|kind| *kind == name));
        kind.unwrap_or_else(|| panic!("{action:?} is of kind {name}, which is not declared"))
    }

    /// What fairness may be owed to when `action` is enabled.
    pub(crate) fn instance(&self, kind: usize, action: &M::Action) -> Option<Instance> {
        self.fair[kind].then(|| Instance {
            kind: kind as u16,
            number: self.model.instance_of(action),
        })
    }

    /// As [`steps`].
    pub(crate) fn steps(
        &self,
        state: &M::State,
        actions: &mut Vec<M::Action>,
        each: impl FnMut(&M::Action, M::State),
    ) {
        steps(self.model, state, actions, each);
    }

    /// As [`initial`].
    pub(crate) fn initial(&self) -> impl Iterator<Item = M::State> {
        initial(self.model)
    }
}

/// Every enabled action of `state` with its successor, in the order of actions.
///
/// An action is enabled if it has a successor and that lies within the boundary.
pub(crate) fn steps<M: Model<Action: Clone>>(
    model: &M,
    state: &M::State,
    actions: &mut Vec<M::Action>,
    mut each: impl FnMut(&M::Action, M::State),
) {
    actions.clear();
    model.actions(state, actions);
    for action in actions.drain(..) {
        if let Some(next) = model.next_state(state, action.clone())
            && model.within_boundary(&next)
        {
            each(&action, next);
        }
    }
}

/// Where one action leads, if it is enabled.
pub(crate) fn successor<M: Model<Action: Clone>>(
    model: &M,
    state: &M::State,
    action: &M::Action,
) -> Option<M::State> {
    let next = model.next_state(state, action.clone())?;
    model.within_boundary(&next).then_some(next)
}

/// The initial states within the boundary.
pub(crate) fn initial<M: Model>(model: &M) -> impl Iterator<Item = M::State> {
    let states = model.init_states().into_iter();
    states.filter(|state| model.within_boundary(state))
}

/// What the search must find out, by the bits of the predicates.
pub(crate) struct CompiledProperties {
    pub(crate) claims: Vec<Expectation>,
    /// Number of kinds of action.
    pub(crate) kinds: usize,
    kept: u64,
    reached: u64,
    /// Steps from an initial state at which the search ends.
    pub(crate) max_depth: Option<usize>,
}

/// A claim by the bits of its predicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expectation {
    /// An `always`: settled by a state without.
    Always(u32),
    /// A `sometimes`: settled by a state with it.
    Sometimes(u32),
    /// About liveness: what the goal is owed after, if not from the start, and the goal.
    LeadsTo(Option<u32>, u32),
    /// About liveness: the goal is to be met from some time on.
    Stays(u32),
}

impl Expectation {
    /// Whether a state with these values settles the claim.
    pub(crate) fn is_settled_by(self, bits: u64) -> bool {
        match self {
            Expectation::Always(bit) => bits >> bit & 1 == 0,
            Expectation::Sometimes(bit) => bits >> bit & 1 == 1,
            Expectation::LeadsTo(..) | Expectation::Stays(_) => false,
        }
    }
}

impl CompiledProperties {
    fn new(claims: Vec<Expectation>, kinds: usize) -> Self {
        let (mut kept, mut reached) = (0, 0);
        for claim in &claims {
            match claim {
                Expectation::Always(bit) => kept |= 1 << bit,
                Expectation::Sometimes(bit) => reached |= 1 << bit,
                Expectation::LeadsTo(..) | Expectation::Stays(_) => {}
            }
        }
        CompiledProperties {
            claims,
            kinds,
            kept,
            reached,
            max_depth: None,
        }
    }

    /// Notes a new state with these values for the claims that it settles, of those whose bits are `open`.
    #[inline]
    pub(crate) fn settle(&self, found: &mut [Option<u32>], state: u32, bits: u64, open: u64) {
        if (self.kept & !bits | self.reached & bits) & open == 0 {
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

    /// The bits that liveness is about.
    pub(crate) fn live(&self) -> u64 {
        let masks = self.claims.iter().map(|claim| match claim {
            Expectation::LeadsTo(from, to) => from.map_or(0, |from| 1 << from) | 1 << to,
            Expectation::Stays(bit) => 1 << bit,
            Expectation::Always(_) | Expectation::Sometimes(_) => 0,
        });
        masks.fold(0, |all, mask| all | mask)
    }

    /// The bits that still matter once these claims were settled by a state.
    pub(crate) fn open(&self, found: &[Option<u32>]) -> u64 {
        let unsettled = self
            .claims
            .iter()
            .zip(found)
            .filter(|(_, found)| found.is_none());
        let masks = unsettled.map(|(claim, _)| match claim {
            Expectation::Always(bit) | Expectation::Sometimes(bit) => 1 << bit,
            Expectation::LeadsTo(..) | Expectation::Stays(_) => 0,
        });
        masks.fold(self.live(), |all, mask| all | mask)
    }
}
