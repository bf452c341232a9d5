//! Checks the handwritten orders of keys.
//!
//! A native map finds a key by `Ord::cmp`, and a symbolic one by equality. They agree only if `cmp` is *lawful* on the
//! keys that maps are given: it is a total order, agrees with `==`, and does not panic.

use std::any::TypeId;
use std::cell::RefCell;
use std::cmp::Ordering;

use crate::context::{self, Context, Inputs};
use crate::data::Key;
use crate::property::Property;
use crate::shape::{Case, Shape};
use crate::smt::{Answer, Solver};
use crate::symbolic::paths::{branch, explore, fail};
use crate::symbolic::term::Term;
use crate::text::Program;
use crate::value::Value;

/// The property that a path violates when it passes the watched key to a map.
const KEY_IS_UNUSED: Property = "(key is unused)";

thread_local! {
    /// The handwritten orders of the maps that the proof has used.
    static ORDERS: RefCell<Vec<KeyOrder>> = RefCell::default();
    /// The type and the leaves of the key whose first use is being searched for.
    static WATCHED: RefCell<Option<(TypeId, Vec<Term>)>> = RefCell::default();
}

/// The keys on which all orders are proved to be lawful.
#[derive(PartialEq)]
pub(crate) enum Lawfulness {
    AllKeys,
    /// The keys that the rule's methods pass to maps, provided that the induction succeeds.
    UsedKeys,
    /// Some order is not proved, for this reason.
    Unproved(String),
}

/// Tries to prove each handwritten order for all keys, or else for those that are used.
pub(crate) fn check(program: &Program, solver: &mut Solver) -> Result<Lawfulness, String> {
    // A map may be a local variable, so only running the functions finds all orders.
    for function in &program.symbolic {
        Context::new(program, Inputs::Unbounded).summarize(function);
    }
    let mut lawfulness = Lawfulness::AllKeys;
    for order in ORDERS.take() {
        match order.prove(program, solver)? {
            Lawfulness::AllKeys => {}
            Lawfulness::UsedKeys => lawfulness = Lawfulness::UsedKeys,
            unproved @ Lawfulness::Unproved(_) => return Ok(unproved),
        }
    }
    Ok(lawfulness)
}

/// Records that the proof has a map with these keys.
pub(crate) fn register<K: Key>() {
    let id = TypeId::of::<K>();
    if !K::DERIVES_ORD && ORDERS.with_borrow(|orders| orders.iter().all(|known| known.id != id)) {
        let order = KeyOrder {
            id,
            shape: K::shape(),
            compare: |left, right| K::from_value(left).cmp(&K::from_value(right)),
        };
        ORDERS.with_borrow_mut(|orders| orders.push(order));
    }
}

/// Returns whether a key of this type is the watched one.
pub(crate) fn is_watched(id: TypeId, key: &[Term]) -> Term {
    WATCHED.with_borrow(|watched| match watched {
        Some((watched_id, leaves)) if *watched_id == id => Term::are_equal(key, leaves),
        _ => Term::FALSE,
    })
}

/// Ends the current path if a map is given the watched key.
pub(crate) fn record_use(id: TypeId, key: &[Term]) {
    let is_watched = is_watched(id, key);
    // Even a constant branch counts towards the maximum of a path.
    if is_watched != Term::FALSE && branch(is_watched) {
        fail(KEY_IS_UNUSED);
    }
}

/// The order of a symbolic type of keys.
struct KeyOrder {
    id: TypeId,
    shape: Shape,
    compare: fn(&Value, &Value) -> Ordering,
}

impl KeyOrder {
    /// Returns the result of `cmp` as -1, 0 or 1, and the condition under which it panics.
    fn sign(&self, left: &[Term], right: &[Term]) -> (Term, Term) {
        let summary = explore(0, &|_| {
            let order = (self.compare)(&self.shape.unflatten(left), &self.shape.unflatten(right));
            vec![Term::Int(order as i128)]
        });
        let sign = summary.leaves.map_or(Term::ZERO, |leaves| leaves[0]);
        (sign, Term::any(summary.failures.into_values()))
    }

    /// Returns a condition that holds for all triples of some keys exactly if the order is lawful on them.
    fn is_lawful(&self, a: &[Term], b: &[Term], c: &[Term]) -> Term {
        let (sign, panics) = self.sign(a, b);
        let is_less = |left, right| self.sign(left, right).0.less(Term::ZERO);
        let is_tie = sign.equals(Term::ZERO);
        let is_chain = sign.less(Term::ZERO).and(is_less(b, c));
        let is_antisymmetric = sign.plus(self.sign(b, a).0).equals(Term::ZERO);
        panics
            .not()
            .and(is_antisymmetric)
            .and(is_tie.implies(Term::are_equal(a, b)))
            .and(is_chain.implies(is_less(a, c)))
    }

    fn prove(&self, program: &Program, solver: &mut Solver) -> Result<Lawfulness, String> {
        let shape = &self.shape;
        let mut context = Context::new(program, Inputs::Unbounded);
        let mut any_key = || shape.flatten(&context.any("", shape));
        let keys = [any_key(), any_key(), any_key()];
        ORDERS.take();
        let mut is_broken = self.is_lawful(&keys[0], &keys[1], &keys[2]).not();
        if !ORDERS.take().is_empty() {
            let reason = "the `Ord` of a key itself uses a map whose keys have a handwritten `Ord`";
            return Ok(Lawfulness::Unproved(reason.to_owned()));
        }
        let reason = match solver.solve("the order of keys", is_broken, &context.unknowns)? {
            Answer::Unsatisfiable => return Ok(Lawfulness::AllKeys),
            Answer::Unknown => {
                "the solver cannot decide whether the handwritten `Ord` of a key is a total order"
                    .to_owned()
            }
            Answer::Satisfiable(model) => {
                let mut native = Context::new(program, Inputs::Native(0, model.into_iter()));
                let mut key = || shape.text(&native.any("", shape));
                format!(
                    "a handwritten `Ord` panics, is not a total order or disagrees with `==` on the keys {}, {} and {}; \
                     correct it, or rule out such keys with `precondition` and `invariant`",
                    key(),
                    key(),
                    key()
                )
            }
        };
        // A client builds the maps within an operation, from any keys.
        let mut parameters = program
            .symbolic
            .iter()
            .flat_map(|function| &function.parameters);
        if parameters.any(|(name, shape)| *name == "op" && self.is_key_within(shape)) {
            return Ok(Lawfulness::Unproved(reason));
        }
        for key in keys {
            is_broken = is_broken.and(self.may_be_used(&mut context, key));
        }
        if solver.refutes("the order of used keys", is_broken)? {
            return Ok(Lawfulness::UsedKeys);
        }
        Ok(Lawfulness::Unproved(reason))
    }

    /// Returns whether some step of the induction, on new inputs, is the first to pass this key to a map.
    fn may_be_used(&self, context: &mut Context<'_>, key: Vec<Term>) -> Term {
        WATCHED.set(Some((self.id, key)));
        context::forget_summaries();
        context.failures.clear();
        for obligation in context.program.obligations() {
            context.assumed = Term::TRUE;
            obligation.run_in(context);
        }
        WATCHED.set(None);
        context::forget_summaries();
        context.fails(Some(KEY_IS_UNUSED))
    }

    fn is_key_within(&self, shape: &Shape) -> bool {
        match shape {
            Shape::Int { .. } => false,
            Shape::Map(keys, values) => **keys == self.shape || self.is_key_within(values),
            Shape::Cases(cases) => cases
                .iter()
                .flat_map(Case::shapes)
                .any(|field| self.is_key_within(field)),
        }
    }
}
