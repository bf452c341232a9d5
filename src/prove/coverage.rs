//! Records which functions the symbolic form has run, and concludes what a proof does not cover.

use std::any::type_name;
use std::cell::RefCell;
use std::marker::PhantomData;
use std::ptr;

use concord_checker::checker::{abort_check, catch_panic};

use crate::data::Data;
use crate::shape::Shape;
use crate::symbolic::term::IndexSet;
use crate::value::Value;

/// The maximum number of nested calls.
const MAX_DEPTH: usize = 500;

/// The methods of `std` whose results depend on the size of a type, which differs between the forms.
const LAYOUT_DEPENDENT: &[&str] = &["capacity", "sort_unstable_by", "sort_unstable_by_key"];

const UNCHECKED_OVERFLOW: &str = "this build has no overflow checks, so an overflow of `usize` or of a variable that only holds literals goes unnoticed";

/// The description of a provable module, which the attribute generates.
pub struct Module {
    /// The name of each function, and whether code outside of the module can call it. The methods of proof rules are
    /// left to their own proofs, and have `None`.
    pub functions: &'static [(&'static str, Option<bool>)],
    /// The names of the structs and enums.
    pub types: &'static [&'static str],
    /// The names after a dot or a path separator.
    pub called: &'static [&'static str],
    /// What every proof that uses the module must assume.
    pub assumptions: &'static [&'static str],
    pub probes: fn() -> Vec<Member>,
    /// Overflows natively.
    pub overflow: fn() -> u8,
}

/// A type, a member that it gets from a trait, whether the module has that member's body, and whether the native type
/// also has an inherent member of this name.
type Member = (&'static str, &'static str, bool, bool);

/// A call of a function of the symbolic form.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Call {
    /// The index in [`Trace::modules`].
    module: usize,
    /// The index in [`Module::functions`].
    function: usize,
    /// For a trait's method that other provable code has called, the name of the type `Self`.
    receiver: Option<&'static str>,
}

#[derive(Default)]
struct Trace {
    modules: Vec<&'static Module>,
    calls: IndexSet<Call>,
    depth: usize,
}

thread_local!(static TRACE: RefCell<Trace> = RefCell::default());

/// A running call, which ends when this value is dropped.
pub struct Running(());

impl Drop for Running {
    fn drop(&mut self) {
        TRACE.with_borrow_mut(|trace| trace.depth -= 1);
    }
}

impl Module {
    /// Records a call of the function at this index. Without such a function, only the use of the module is recorded.
    pub fn enter(&'static self, function: usize, receiver: &'static str) -> Running {
        let depth = TRACE.with_borrow_mut(|trace| {
            let known = trace.modules.iter().position(|known| ptr::eq(*known, self));
            let module = known.unwrap_or(trace.modules.len());
            trace.modules.extend(known.is_none().then_some(self));
            if function < self.functions.len() {
                // The prover itself calls methods through their trait, so nothing can hide those.
                let receiver =
                    (trace.depth > 0 && !receiver.is_empty()).then(|| short_name(receiver));
                trace.calls.insert(Call {
                    module,
                    function,
                    receiver,
                });
            }
            trace.depth += 1;
            trace.depth
        });
        let running = Running(());
        if depth > MAX_DEPTH {
            abort_check("a type contains itself, or a recursion never ends");
        }
        running
    }

    fn defines(&self, suffix: &str) -> bool {
        self.functions
            .iter()
            .any(|function| function.0.ends_with(suffix))
    }
}

/// Returns whether a module that the proof has used implements `Clone` by hand.
pub(crate) fn has_handwritten_clone() -> bool {
    TRACE.with_borrow(|trace| trace.modules.iter().any(|module| module.defines("::clone")))
}

/// Returns the last segment of a path, without references and arguments.
fn short_name(path: &str) -> &str {
    let path = path.split('<').next().unwrap_or(path);
    path.rsplit([':', '&', ' ']).next().unwrap_or(path)
}

/// The limits of a proof that follow from the text of its modules.
#[derive(Default)]
pub(crate) struct Coverage {
    /// The reason why the native form does not run the proved code, if it does not.
    pub(crate) objection: Option<String>,
    /// The functions that can run, but are not proved.
    unproved: IndexSet<String>,
    /// The public functions that have run, but only with the arguments that their callers pass.
    called: IndexSet<String>,
    assumptions: IndexSet<String>,
}

impl Coverage {
    /// Returns the coverage of the proof that has run on this thread, for a type of `own`.
    pub(crate) fn of(own: &Module) -> Self {
        let Trace { modules, calls, .. } = TRACE.take();
        let mut coverage = Self::default();
        let is_called = |name| modules.iter().any(|module| module.called.contains(&name));
        let dispatched: Vec<_> = calls
            .iter()
            .filter_map(|call| {
                let module = modules[call.module];
                Some((
                    module,
                    call.receiver?,
                    module.functions[call.function].0.rsplit("::").next()?,
                ))
            })
            .collect();
        for (index, module) in modules.iter().enumerate() {
            for (function, (name, is_public)) in module.functions.iter().enumerate() {
                let Some(is_public) = is_public else { continue };
                let has_run = calls
                    .iter()
                    .any(|call| (call.module, call.function) == (index, function));
                // A private function can leave its module as a pointer.
                if !has_run && (*is_public || ptr::eq(*module, own)) {
                    coverage.unproved.insert(format!("`{name}`"));
                } else if *is_public {
                    coverage.called.insert(format!("`{name}`"));
                }
            }
            for (owner, member, is_written, _) in
                (module.probes)().into_iter().filter(|probe| probe.3)
            {
                let has_run = dispatched
                    .iter()
                    .any(|call| (call.1, call.2) == (owner, member));
                if is_called(member) && (has_run || !is_written) {
                    coverage.object(owner, member);
                } else if is_written && owner != "Int" {
                    coverage
                        .unproved
                        .insert(format!("`{owner}::{member}` outside of the module"));
                }
            }
            coverage
                .assumptions
                .extend(module.assumptions.iter().map(|it| (*it).to_owned()));
            if catch_panic(module.overflow).is_ok() {
                coverage.assumptions.insert(UNCHECKED_OVERFLOW.to_owned());
            }
        }
        for (module, owner, member) in dispatched {
            if ["Map", "Set"].contains(&owner) && member == "iter" && !module.types.contains(&owner)
            {
                coverage.object(owner, member);
            } else if !module.types.contains(&owner)
                && modules.iter().any(|other| other.types.contains(&owner))
            {
                // The module of the type has probed only for the traits that it knows.
                coverage.assumptions.insert(format!(
                    "no `impl {owner}` outside of its module defines `{member}`"
                ));
            }
        }
        for name in LAYOUT_DEPENDENT {
            if is_called(name) && !modules.iter().any(|module| module.defines(name)) {
                coverage.assumptions.insert(format!(
                    "no result depends on how `std` implements `{name}`"
                ));
            }
        }
        coverage
    }

    /// Records that a query is proved for all states and arguments, unless there is a reason why not.
    pub(crate) fn add_query(&mut self, name: &str, reason: Option<&str>) {
        let name = format!("`{name}`");
        self.called.shift_remove(&name);
        self.unproved.shift_remove(&name);
        self.unproved
            .extend(reason.map(|reason| format!("{name} ({reason})")));
    }

    /// Returns the restrictions of the verdict.
    pub(crate) fn into_restrictions(self) -> impl Iterator<Item = String> {
        let lists = [
            ("proved only as this proof calls them", self.called),
            ("not covered by this proof", self.unproved),
        ];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        let lists =
            lists.map(|(title, names)| format!("{title}: {}", Vec::from_iter(names).join(", ")));
        self.assumptions.into_iter().chain(lists)
    }

    fn object(&mut self, owner: &str, member: &str) {
        let place = match owner {
            "Int" => "of the native integers".to_owned(),
            _ => format!("of the native `{owner}`, from outside of the module,"),
        };
        self.objection = Some(format!(
            "an inherent `{member}` {place} hides the one that the proof covers; rename one of them"
        ));
    }
}

/// The type of a member that a probe has not found.
pub struct Absent;

/// Returns whether a probe has found an inherent member.
pub fn is_inherent<T>(_member: T) -> bool {
    type_name::<T>() != type_name::<Absent>()
}

/// Tests whether a type implements a trait. Its inherent items exist only if so, and then hide those of [`Unsupported`].
pub struct Probe<T: ?Sized>(PhantomData<T>);

impl<T: Data> Probe<T> {
    /// Returns the shape of a query's parameter.
    pub fn shape() -> Option<Shape> {
        Some(T::shape())
    }

    /// Returns the argument of a query.
    pub fn decode(value: &Value) -> Box<T> {
        Box::new(T::from_value(value))
    }
}

#[expect(drop_bounds, reason = "this asks for the implementation itself")]
impl<T: Drop> Probe<T> {
    /// Whether the type implements `Drop`.
    pub const HAS_DROP: bool = true;
}

/// The items of a [`Probe`] whose type lacks the trait.
pub trait Unsupported<T: ?Sized> {
    const HAS_DROP: bool = false;

    fn shape() -> Option<Shape> {
        None
    }

    fn decode(_: &Value) -> Box<T> {
        unreachable!("a query is called only if its parameters have shapes")
    }
}

impl<T: ?Sized> Unsupported<T> for Probe<T> {}
