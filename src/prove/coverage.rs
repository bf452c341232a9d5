//! Records which functions the symbolic form has run, and concludes what a proof does not cover.

use std::any::type_name;
use std::cell::{Cell, RefCell};
use std::marker::PhantomData;
use std::ptr;

use concord_search::invalid::abort_check;
use concord_search::omission::Omission;
use concord_search::panics::catch_panic;

use crate::data::Data;
use crate::prover::catch_abort;
use crate::shape::Shape;
use crate::symbolic::term::IndexSet;
use crate::value::Value;

/// The maximum number of nested calls.
const MAX_DEPTH: usize = 500;

/// The methods of `std` whose results depend on the size of a type, which differs between the forms.
const LAYOUT_DEPENDENT: &[&str] = &["capacity", "sort_unstable_by", "sort_unstable_by_key"];

/// The methods through which a type gets further ones, whose names its module cannot know.
const OPEN_ENDED: &[&str] = &["deref", "deref_mut", "next", "next_back", "start_bound"];

/// The name of the omission for a module that was built without overflow checks.
pub(crate) const NO_OVERFLOW_CHECKS: &str = "no_overflow_checks";

const UNCHECKED_OVERFLOW: &str = "this build has no overflow checks, so an overflow of `usize` or of a variable that only holds literals would go unnoticed; set `overflow-checks = true` in its profile";

/// The description of a provable module, which the attribute generates.
pub struct Module {
    /// The name of each function that is not the method of a proof rule, and whether other modules can call it.
    pub functions: &'static [(&'static str, bool)],
    /// Each type that its callers cannot probe for outside methods, with the names that no such method can have.
    pub reservations: &'static [(&'static str, &'static [&'static str])],
    /// The types that cannot be probed, of this module and of all that it imports.
    pub unprobed: &'static [&'static str],
    /// The names after a dot or a path separator.
    pub called: &'static [&'static str],
    /// The restrictions that the text of the module adds to every proof that uses it.
    pub assumptions: &'static [&'static str],
    pub probes: fn() -> Vec<Member>,
    /// Overflows natively.
    pub overflow: fn() -> u8,
}

/// A type, a method that it gets from a trait, and whether the native type also has an inherent member of this name.
pub type Member = (&'static str, &'static str, bool);

/// The names of the type `Self` and of a trait's method.
type Method = (&'static str, &'static str);

/// A module that the proof has used.
struct Used {
    module: &'static Module,
    /// The indices of the functions that have run.
    functions: IndexSet<usize>,
    /// The methods of traits that provable code has called.
    dispatched: IndexSet<Method>,
}

thread_local! {
    static USED: RefCell<Vec<Used>> = RefCell::default();
    static DEPTH: Cell<usize> = Cell::default();
    static HAS_HANDWRITTEN_CLONE: Cell<bool> = Cell::default();
}

/// Records that the proof ranges over a type that does not derive `Clone`.
pub fn record_handwritten_clone() {
    HAS_HANDWRITTEN_CLONE.set(true);
}

/// Returns whether a clone of some value may differ from that value.
pub(crate) fn has_handwritten_clone() -> bool {
    HAS_HANDWRITTEN_CLONE.get()
}

/// A running call, which ends when this value is dropped.
pub struct Running(usize);

impl Running {
    /// Starts a call, or aborts the check at the maximum depth.
    pub(crate) fn start() -> Self {
        let running = Self(DEPTH.replace(DEPTH.get() + 1));
        if running.0 == MAX_DEPTH {
            abort_check("a type contains itself, or a recursion never ends");
        }
        running
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        DEPTH.set(self.0);
    }
}

impl Module {
    /// Records the use of this module, and a call of the function at this index if there is one. That function is
    /// among `methods` if it belongs to a trait.
    pub fn enter(&'static self, index: usize, methods: &[Method]) -> Running {
        let running = Running::start();
        USED.with_borrow_mut(|all| {
            let used = match all.iter().position(|used| ptr::eq(used.module, self)) {
                Some(known) => &mut all[known],
                None => all.push_mut(Used {
                    module: self,
                    functions: IndexSet::default(),
                    dispatched: IndexSet::default(),
                }),
            };
            used.functions.insert(index);
            // The prover itself calls methods through their trait, so nothing can hide those.
            for (receiver, name) in methods.iter().filter(|_| running.0 > 0) {
                used.dispatched.insert((short_name(receiver), name));
            }
        });
        running
    }
}

/// Returns whether a module that the proof has used has a function whose name ends in this suffix.
fn defines(suffix: &str) -> bool {
    USED.with_borrow(|all| {
        let mut functions = all.iter().flat_map(|used| used.module.functions);
        functions.any(|(name, _)| name.ends_with(suffix))
    })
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
    /// The queries that were not proved, and the code that may run differently in the native form.
    pub(crate) omissions: Vec<Omission>,
    /// The functions that can run, but are not proved.
    unproved: IndexSet<String>,
    /// The public functions that have run, but only with the arguments that their callers pass.
    called: IndexSet<String>,
    assumptions: IndexSet<String>,
}

impl Coverage {
    /// Returns the coverage of the proof that has run on this thread, for a type of `own`.
    pub(crate) fn of(own: &Module) -> Self {
        let mut coverage = Self::default();
        USED.with_borrow(|all| {
            for used in all {
                coverage.add_functions(used, ptr::eq(used.module, own));
                coverage.add_hidden(used, all);
                coverage.add_assumptions(used.module);
            }
            coverage.add_unprobed(all);
            if all.iter().any(|it| catch_panic(it.module.overflow).is_ok()) {
                let omission = Omission::new(NO_OVERFLOW_CHECKS, UNCHECKED_OVERFLOW);
                coverage.omissions.push(omission);
            }
        });
        coverage
    }

    fn add_functions(&mut self, used: &Used, is_own: bool) {
        for (index, &(name, is_public)) in used.module.functions.iter().enumerate() {
            // A private function can leave its module as a pointer.
            if !used.functions.contains(&index) && (is_public || is_own) {
                self.unproved.insert(format!("`{name}`"));
            } else if is_public {
                self.called.insert(format!("`{name}`"));
            }
        }
    }

    /// Accounts for the inherent members that hide those of traits. A call that reaches one of a provable type does not compile.
    fn add_hidden(&mut self, used: &Used, all: &[Used]) {
        for (owner, member, _) in (used.module.probes)().into_iter().filter(|it| it.2) {
            if owner == "Int" {
                let is_called = all.iter().any(|it| it.module.called.contains(&member));
                let has_run = all
                    .iter()
                    .any(|it| it.dispatched.contains(&(owner, member)));
                if is_called && has_run {
                    self.object("integers", member);
                }
            } else {
                let name = format!("`{owner}::{member}` outside of the module");
                self.unproved.insert(name);
                if member == "drop" {
                    let message = format!(
                        "`no_panic` is not proved for the `Drop` of `{owner}`; implement it for a wrapper outside of the module"
                    );
                    let name = format!("unproved:{owner}::drop");
                    self.omissions.push(Omission::new(name, message));
                }
            }
        }
        for owner in ["Map", "Set"] {
            if used.dispatched.contains(&(owner, "iter")) {
                self.object("collections", "iter");
            }
        }
    }

    /// Accounts for the types that have reserved names, if the proof calls a method that they could not foresee.
    fn add_unprobed(&mut self, all: &[Used]) {
        let owners = all.iter().flat_map(|it| it.module.unprobed).copied();
        for owner in IndexSet::<_>::from_iter(owners) {
            // If no function of the type's module has run, another module has written the method.
            let mut reservations = all.iter().flat_map(|it| it.module.reservations);
            let reserved = reservations
                .find(|it| it.0 == owner)
                .map_or(&[][..], |it| it.1);
            let is_unforeseen = |name: &str| {
                !reserved.contains(&name) || OPEN_ENDED.contains(&name) && all.len() > 1
            };
            let mut dispatched = all.iter().flat_map(|it| &it.dispatched);
            if dispatched.any(|it| it.0 == owner && is_unforeseen(it.1)) {
                let message = format!(
                    "an `impl {owner}` outside of its module could hide a method that the proof calls; move the bounds of `{owner}` to its `impl` blocks"
                );
                let name = format!("unproved:{owner}");
                self.omissions.push(Omission::new(name, message));
            }
        }
    }

    fn add_assumptions(&mut self, module: &Module) {
        let all = &mut self.assumptions;
        all.extend(module.assumptions.iter().map(|it| (*it).to_owned()));
        for name in LAYOUT_DEPENDENT {
            if module.called.contains(name) && !defines(name) {
                let assumed = format!("no result depends on how `std` implements `{name}`");
                all.insert(assumed);
            }
        }
    }

    /// Records that a query is proved for all states and arguments.
    pub(crate) fn add_query(&mut self, name: &str) {
        self.called.shift_remove(&format!("`{name}`"));
    }

    /// Records that the type's own hints put a query outside the scope of the proof.
    pub(crate) fn exclude_query(&mut self, name: &str, reason: &str) {
        self.add_query(name);
        self.unproved.insert(format!("`{name}` ({reason})"));
    }

    /// Records that the attempt to prove a query has failed.
    pub(crate) fn omit_query(&mut self, name: &str, reason: &str) {
        self.add_query(name);
        let message = format!("the query `{name}` is not proved: {reason}");
        let omission = Omission::new(format!("unproved:{name}"), message);
        self.omissions.push(omission);
    }

    /// Returns the restrictions of the verdict.
    pub(crate) fn into_restrictions(mut self) -> IndexSet<String> {
        let called = ("proved only as this proof calls them", self.called);
        for (title, names) in [called, ("not covered by this proof", self.unproved)] {
            let names: Vec<_> = names.into_iter().collect();
            let list = format!("{title}: {}", names.join(", "));
            self.assumptions.extend(names.first().map(|_| list));
        }
        self.assumptions
    }

    fn object(&mut self, owner: &str, member: &str) {
        self.objection = Some(format!(
            "an inherent `{member}` of the native {owner} hides the one that the proof covers; rename yours"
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
        // A type that a proof cannot range over, such as a recursive one, only leaves its query unproved.
        catch_abort(T::shape).ok()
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
