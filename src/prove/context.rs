//! Runs a rule or a step of an execution, on native values or on terms.
//!
//! Conditions are terms in both cases, and are constant for native values. One text of each rule thus yields both the
//! queries and the native replay of their models.

use std::cell::RefCell;
use std::iter::zip;

use concord_search::invalid::{abort_check, catch_mistake};
use concord_search::panics::catch_panic;

use crate::property::{self, Property};
use crate::shape::Shape;
use crate::symbolic::paths::{self, Summary};
use crate::symbolic::term::{HashMap, IndexSet, Input, Term};
use crate::text::{Function, Program, find};
use crate::value::Value;

/// The source of arbitrary values.
pub(crate) enum Inputs {
    /// Terms for values with maps of any size.
    Unbounded,
    /// Terms for values with at most this many entries in each map.
    Finite(usize),
    /// Native values, from a model of the `Finite` inputs with this many entries.
    Native(usize, std::vec::IntoIter<i128>),
}

/// A possible violation.
pub(crate) struct Failure {
    pub(crate) property: Property,
    /// The assumptions that precede the check.
    pub(crate) assumed: Term,
    /// The condition under which the check fails.
    pub(crate) condition: Term,
    /// The description of a native violation.
    pub(crate) cause: String,
}

/// The assumptions and the failures of one run.
pub(crate) struct Context<'a> {
    pub(crate) program: &'a Program,
    inputs: Inputs,
    pub(crate) assumed: Term,
    /// The condition under which the current statement runs. It is false after a native failure.
    guard: Term,
    pub(crate) failures: Vec<Failure>,
    /// Every property that was checked.
    pub(crate) checked: IndexSet<Property>,
    /// The integers of which the symbolic inputs consist.
    pub(crate) unknowns: Vec<Term>,
    /// The name and the text of each native input.
    pub(crate) shown: Vec<(String, String)>,
    /// The arguments after the state with which the obligation of a query has called it.
    pub(crate) arguments: Vec<Value>,
    /// The distinct shapes of the inputs.
    shapes: Vec<Shape>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(program: &'a Program, inputs: Inputs) -> Self {
        Self {
            program,
            inputs,
            assumed: Term::TRUE,
            guard: Term::TRUE,
            failures: Vec::new(),
            checked: IndexSet::default(),
            unknowns: Vec::new(),
            shown: Vec::new(),
            arguments: Vec::new(),
            shapes: Vec::new(),
        }
    }

    /// Returns a context for native values that the caller supplies.
    pub(crate) fn native(program: &'a Program) -> Self {
        Self::new(program, Inputs::Native(0, Vec::new().into_iter()))
    }

    fn is_native(&self) -> bool {
        matches!(self.inputs, Inputs::Native(..))
    }

    fn is_active(&self) -> bool {
        let has_failed = self.is_native() && !self.failures.is_empty();
        self.guard != Term::FALSE && self.assumed != Term::FALSE && !has_failed
    }

    /// Returns an arbitrary value.
    pub(crate) fn any(&mut self, name: &str, shape: &Shape) -> Value {
        let entries = match &mut self.inputs {
            Inputs::Unbounded => None,
            Inputs::Finite(entries) => Some(*entries),
            Inputs::Native(entries, model) => {
                let choose = &mut |_, min, max| model.next().unwrap_or(0).clamp(min, max);
                let value = shape.generate(*entries, choose);
                // Inputs after a failure have no part in it.
                if self.is_active() && !name.is_empty() {
                    self.shown.push((name.to_owned(), shape.text(&value)));
                }
                return value;
            }
        };
        let known = self.shapes.iter().position(|known| known == shape);
        let mut family = known.unwrap_or(self.shapes.len()) << 16;
        self.shapes.extend(known.is_none().then(|| shape.clone()));
        let leaves = shape.arbitrary(entries, 0, &mut |arity, min, max| {
            family += 1;
            // Witnesses take their ids from the other end.
            let id = usize::MAX - self.unknowns.len();
            let input = Input::applied(id, family, (min, max), arity);
            *self.unknowns.push_mut(input)
        });
        Value::Leaves(leaves.into())
    }

    /// Runs a symbolic function on arbitrary arguments.
    pub(crate) fn summarize(&mut self, function: &Function) -> Summary {
        let arguments: Vec<_> = function.shapes().map(|it| self.any("", it)).collect();
        call_symbolically(function, &arguments.iter().collect::<Vec<_>>())
    }

    /// Runs `run` under a condition.
    pub(crate) fn when<T>(&mut self, condition: Term, run: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.guard;
        self.guard = outer.and(condition);
        let result = run(self);
        self.guard = outer;
        result
    }

    pub(crate) fn assume(&mut self, condition: Term) {
        if self.is_active() {
            self.assumed = self.assumed.and(self.guard.implies(condition));
        }
    }

    /// Assumes that a predicate returns true. That is an induction hypothesis, so it does not panic either.
    pub(crate) fn assume_that(&mut self, predicate: &str, arguments: &[&Value]) {
        let holds = self.holds(predicate, arguments);
        self.assume(holds);
    }

    /// Returns whether a predicate returns true without a panic.
    pub(crate) fn holds(&mut self, predicate: &str, arguments: &[&Value]) -> Term {
        let (holds, fails) = self.unchecked(|context| context.test(predicate, arguments));
        holds.and(fails.not())
    }

    /// Returns the result of `run` and the condition under which it fails, instead of checking that it does not.
    pub(crate) fn unchecked<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> (T, Term) {
        let earlier = self.failures.len();
        let result = run(self);
        let failures = self.failures.drain(earlier..);
        (result, Term::any(failures.map(|failure| failure.condition)))
    }

    /// Checks that a predicate that holds for the `old` arguments also holds for the `new` ones.
    pub(crate) fn ensure_preserved(&mut self, property: Property, old: &[&Value], new: &[&Value]) {
        let held = self.holds(property, old);
        self.when(held, |context| context.ensure(property, new));
    }

    /// Checks the predicate that has the name of this property.
    pub(crate) fn ensure(&mut self, property: Property, arguments: &[&Value]) {
        let holds = self.test(property, arguments);
        let native = &self.program.native;
        let cause = || format!("{} is false", show_call(find(native, property), arguments));
        self.fail(property, holds.not(), cause);
    }

    /// Checks that two states are equal, or equivalent if the type defines that. `from` has the states that they were
    /// computed from.
    pub(crate) fn ensure_equal(&mut self, law: Property, results: [&Value; 2], from: &[&Value]) {
        let shape = &self.program.state;
        let are_equal = if self.program.written.contains(&property::EQUIVALENT) {
            self.test(property::EQUIVALENT, &results)
        } else {
            self.equal(shape, results[0], results[1])
        };
        self.fail(law, are_equal.not(), || {
            let [from, results] = [from, &results].map(|states| {
                let texts: Vec<_> = states.iter().map(|state| shape.text(state)).collect();
                texts.join(" and ")
            });
            property::inequality(law, &from, &results)
        });
    }

    fn fail(&mut self, property: Property, condition: Term, cause: impl FnOnce() -> String) {
        self.checked.insert(property);
        let condition = self.guard.and(condition);
        if self.is_active() && condition != Term::FALSE {
            self.failures.push(Failure {
                property,
                assumed: self.assumed,
                condition,
                cause: self.is_native().then(cause).unwrap_or_default(),
            });
        }
    }

    /// Returns whether one of the checks so far fails, among those of a property or of all.
    pub(crate) fn fails(&self, property: Option<Property>) -> Term {
        let is_wanted = |it: &&Failure| property.is_none_or(|name| name == it.property);
        let failures = self.failures.iter().filter(is_wanted);
        Term::any(failures.map(|failure| failure.assumed.and(failure.condition)))
    }

    pub(crate) fn equal(&self, shape: &Shape, left: &Value, right: &Value) -> Term {
        match (left, right) {
            (Value::Leaves(left), Value::Leaves(right)) if !self.is_native() => {
                shape.are_equal(left, right)
            }
            _ => Term::Bool(left == right),
        }
    }

    /// Returns the result of a predicate, which is true unless the type defines it.
    pub(crate) fn test(&mut self, predicate: &str, arguments: &[&Value]) -> Term {
        if !self.program.written.contains(&predicate) {
            return Term::TRUE;
        }
        match self.call(predicate, arguments) {
            Value::Leaves(leaves) => leaves[0].equals(Term::Int(1)),
            native => Term::Bool(native.case().0 == 1),
        }
    }

    /// Returns the result of a function, which is meaningless if it panics or the statement does not run.
    pub(crate) fn call(&mut self, name: &str, arguments: &[&Value]) -> Value {
        let function = match self.inputs {
            Inputs::Native(..) => find(&self.program.native, name),
            _ => find(&self.program.symbolic, name),
        };
        let nothing = || Value::Leaves(function.result.zeros().into());
        if !self.is_active() {
            return nothing();
        }
        if self.is_native() {
            return call_natively(function, arguments).unwrap_or_else(|panic| {
                let cause = || format!("{} panics: {panic}", show_call(function, arguments));
                self.fail(property::of_panic(&panic), Term::TRUE, cause);
                nothing()
            });
        }
        let Summary { leaves, failures } = call_symbolically(function, arguments);
        for (property, condition) in failures {
            self.fail(property, condition, String::new);
        }
        leaves.map_or_else(nothing, |leaves| Value::Leaves(leaves.into()))
    }
}

/// Returns the result of a native function, or the message of its panic.
pub(crate) fn call_natively(function: &Function, arguments: &[&Value]) -> Result<Value, String> {
    let arguments: Vec<_> = arguments.iter().copied().cloned().collect();
    catch_panic(|| (function.call)(&arguments))
}

/// The name and the address of a symbolic function, and the leaves of its arguments.
type Call = (&'static str, usize, Vec<Vec<Term>>);

thread_local!(static SUMMARIES: RefCell<HashMap<Call, Summary>> = RefCell::default());

/// Makes every symbolic function run again at its next call.
pub(crate) fn forget_summaries() {
    SUMMARIES.take();
}

/// Returns the summary of a symbolic function. Each context numbers its inputs anew, so many calls repeat an earlier one.
fn call_symbolically(function: &Function, arguments: &[&Value]) -> Summary {
    let leaves = zip(function.shapes(), arguments).map(|(shape, value)| shape.flatten(value));
    let call: Call = (function.name, function.call as usize, leaves.collect());
    if let Some(known) = SUMMARIES.with_borrow(|summaries| summaries.get(&call).cloned()) {
        return known;
    }
    let run = |_: &[Term]| {
        let values = zip(function.shapes(), &call.2).map(|(shape, it)| shape.unflatten(it));
        let result = (function.call)(&values.collect::<Vec<_>>());
        function.result.flatten(&result)
    };
    let summary = catch_mistake(|| paths::explore(0, &run))
        .unwrap_or_else(|why| abort_check(format_args!("{why} (in `{}`)", function.name)));
    SUMMARIES.with_borrow_mut(|summaries| summaries.insert(call, summary.clone()));
    summary
}

/// Formats a call with its native arguments.
pub(crate) fn show_call(function: &Function, arguments: &[&Value]) -> String {
    let named = zip(&function.parameters, arguments).filter(|it| !it.0.0.starts_with('_'));
    let shown = named.map(|((name, shape), value)| format!("{name} = {}", shape.text(value)));
    let shown: Vec<_> = shown.collect();
    format!("{}({})", function.name, shown.join(", "))
}

/// Returns one of two values of the same shape.
pub(crate) fn select(condition: Term, yes: &Value, no: &Value) -> Value {
    match (condition, yes, no) {
        (Term::FALSE, ..) => no.clone(),
        (Term::Node(_), Value::Leaves(yes), Value::Leaves(no)) => {
            Value::Leaves(paths::select(condition, yes, no).into())
        }
        _ => yes.clone(),
    }
}
