//! Terms over integers and booleans, hash-consed in an arena that belongs to the thread of a proof.
//!
//! Variables are locally nameless (Charguéraud, 2012): a bound one is a de Bruijn index, and a free one is numbered by
//! the closures that are running. A map is a term with *loose* indices, the lowest of which stand for its key.

use std::cell::RefCell;
use std::iter::zip;
use std::rc::Rc;

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use crate::watch;

pub(crate) type HashMap<K, V> = std::collections::HashMap<K, V, FixedState>;
pub(crate) type IndexSet<T> = indexmap::IndexSet<T, FixedState>;

/// A term. Constants need no arena, so native values use them too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
pub enum Term {
    Int(i128),
    Bool(bool),
    Node(usize),
}

/// An arbitrary integer, or an arbitrary function from keys to integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Input {
    pub(crate) id: usize,
    /// Equal for the same field of different values. Quantifiers are instantiated within a family.
    pub(crate) family: usize,
    /// The least and the greatest value.
    pub(crate) range: (i128, i128),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Head {
    Bound(usize),
    Free(usize),
    Input(Input),
    Not,
    And,
    Ite,
    Equal,
    Less,
    Add,
    Sub,
    Mul,
    /// Euclidean division.
    Div,
    /// Whether the operand holds for every key of this many integers.
    All(usize),
    /// The sum of the operand over every key of this many integers. The operand is at most `max`, and never negative.
    Sum {
        width: usize,
        max: u64,
    },
}

/// A head with its operands.
type Node = (Head, Rc<[Term]>);

/// Properties of a node that depend on its descendants.
#[derive(Clone, Copy, Default)]
struct Scope {
    /// One more than the highest loose index.
    loose: usize,
    /// One more than the highest free variable.
    free: usize,
}

thread_local! {
    static ARENA: RefCell<IndexMap<Node, Scope, FixedState>> = RefCell::default();
}

impl Input {
    /// Returns an input that is applied to the `arity` lowest indices.
    pub(crate) fn applied(id: usize, family: usize, range: (i128, i128), arity: usize) -> Term {
        let keys: Vec<_> = (0..arity).map(|index| Head::Bound(index).of(&[])).collect();
        Head::Input(Self { id, family, range }).of(&keys)
    }
}

impl Head {
    /// Returns the number of variables that this head binds.
    pub(crate) fn width(self) -> usize {
        match self {
            Head::All(width) | Head::Sum { width, .. } => width,
            _ => 0,
        }
    }

    /// Applies this head to operands, and simplifies the result.
    pub(crate) fn of(self, operands: &[Term]) -> Term {
        let simplified = self.simplified(operands);
        simplified.unwrap_or_else(|| self.intern(operands))
    }

    fn simplified(self, operands: &[Term]) -> Option<Term> {
        use Term::{Bool, Int};
        Some(match (self, operands) {
            (Head::Not, &[Bool(value)]) => Bool(!value),
            (Head::Not, &[term]) => term.negated()?,
            (Head::And, &[Bool(true), term] | &[term, Bool(true)]) => term,
            (Head::And, &[Bool(false), _] | &[_, Bool(false)]) => Bool(false),
            (Head::And, &[left, right]) if left == right => left,
            (Head::Ite, &[Bool(true), term, _] | &[Bool(false), _, term]) => term,
            (Head::Ite, &[_, yes, no]) if yes == no => yes,
            (Head::Ite, &[condition, Bool(true), no]) => condition.or(no),
            (Head::Ite, &[condition, Bool(false), no]) => condition.not().and(no),
            (Head::Ite, &[condition, yes, Bool(true)]) => condition.implies(yes),
            (Head::Ite, &[condition, yes, Bool(false)]) => condition.and(yes),
            (Head::Equal | Head::Less, &[left, right]) if left == right => {
                Bool(self == Head::Equal)
            }
            (Head::Equal, &[Int(_), Int(_)]) => Bool(false),
            (Head::Equal, &[left, right]) if left > right => right.equals(left),
            (Head::Equal, &[constant @ Int(_), term]) => match term.node()? {
                // Booleans and tags are stored as integers.
                (Head::Ite, parts) if parts[1..].iter().any(|part| part.int().is_some()) => {
                    parts[0].select(constant.equals(parts[1]), constant.equals(parts[2]))
                }
                _ => return None,
            },
            (Head::Less, &[Int(left), Int(right)]) => Bool(left < right),
            (Head::Add, &[Int(0), term]) | (Head::Add | Head::Sub, &[term, Int(0)]) => term,
            (Head::Add, &[Int(left), Int(right)]) => Int(left.checked_add(right)?),
            (Head::Sub, &[Int(left), Int(right)]) => Int(left.checked_sub(right)?),
            (Head::Mul, &[Int(left), Int(right)]) => Int(left.checked_mul(right)?),
            (Head::Div, &[Int(left), Int(right)]) => Int(left.checked_div_euclid(right)?),
            (Head::All(0) | Head::Sum { width: 0, .. }, &[term]) => term,
            (Head::All(_), &[term @ Bool(_)]) | (Head::Sum { .. }, &[term @ Int(0)]) => term,
            _ => return None,
        })
    }

    fn intern(self, operands: &[Term]) -> Term {
        // Every symbolic phase of a proof builds terms.
        watch::poll();
        let mut scope = Scope::default();
        for inner in operands.iter().map(|operand| operand.scope()) {
            scope.loose = scope.loose.max(inner.loose.saturating_sub(self.width()));
            scope.free = scope.free.max(inner.free);
        }
        match self {
            Head::Bound(index) => scope.loose = index + 1,
            Head::Free(level) => scope.free = level + 1,
            _ => {}
        }
        let node = (self, operands.into());
        Term::Node(ARENA.with_borrow_mut(|arena| arena.insert_full(node, scope).0))
    }
}

impl Term {
    pub(crate) const ZERO: Self = Term::Int(0);
    pub(crate) const TRUE: Self = Term::Bool(true);
    pub(crate) const FALSE: Self = Term::Bool(false);

    pub(crate) fn arena_size() -> usize {
        ARENA.with_borrow(IndexMap::len)
    }

    pub(crate) fn index(index: usize) -> Self {
        Term::Int(index as i128)
    }

    /// Returns the value of a constant from [`Term::index`].
    pub(crate) fn to_index(self) -> usize {
        self.int().unwrap_or(0) as usize
    }

    pub(crate) fn int(self) -> Option<i128> {
        match self {
            Term::Int(value) => Some(value),
            _ => None,
        }
    }

    /// Returns the head and the operands, unless this is a constant.
    pub(crate) fn node(self) -> Option<Node> {
        let Term::Node(index) = self else { return None };
        ARENA.with_borrow(|arena| Some(arena.get_index(index)?.0.clone()))
    }

    fn scope(self) -> Scope {
        match self {
            Term::Node(index) => ARENA.with_borrow(|arena| arena[index]),
            _ => Scope::default(),
        }
    }

    /// Returns one more than the highest loose index.
    pub(crate) fn loose(self) -> usize {
        self.scope().loose
    }

    /// Returns the operand of a negation.
    pub(crate) fn negated(self) -> Option<Self> {
        let (head, operands) = self.node()?;
        (head == Head::Not).then(|| operands[0])
    }

    pub(crate) fn not(self) -> Self {
        Head::Not.of(&[self])
    }

    pub(crate) fn and(self, other: Self) -> Self {
        Head::And.of(&[self, other])
    }

    pub(crate) fn or(self, other: Self) -> Self {
        self.not().implies(other)
    }

    pub(crate) fn implies(self, other: Self) -> Self {
        self.and(other.not()).not()
    }

    pub(crate) fn select(self, yes: Self, no: Self) -> Self {
        Head::Ite.of(&[self, yes, no])
    }

    pub(crate) fn equals(self, other: Self) -> Self {
        Head::Equal.of(&[self, other])
    }

    pub(crate) fn less(self, other: Self) -> Self {
        Head::Less.of(&[self, other])
    }

    pub(crate) fn at_most(self, other: Self) -> Self {
        other.less(self).not()
    }

    pub(crate) fn is_within(self, min: i128, max: i128) -> Self {
        let [min, max] = [min, max].map(Term::Int);
        min.at_most(self).and(self.at_most(max))
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Head::Add.of(&[self, other])
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        Head::Sub.of(&[self, other])
    }

    pub(crate) fn all(terms: impl IntoIterator<Item = Self>) -> Self {
        terms.into_iter().fold(Term::TRUE, Term::and)
    }

    pub(crate) fn any(terms: impl IntoIterator<Item = Self>) -> Self {
        terms.into_iter().fold(Term::FALSE, Term::or)
    }

    pub(crate) fn are_equal(left: &[Self], right: &[Self]) -> Self {
        Term::all(zip(left, right).map(|(left, right)| left.equals(*right)))
    }

    /// Replaces the lowest loose indices by `key`, whose terms have none.
    pub(crate) fn instantiate(self, key: &[Term]) -> Self {
        self.rewrite(&|at, term, head, _| match head {
            _ if term.loose() <= at.depth => Some(term),
            Head::Bound(index) if index - at.depth < key.len() => Some(key[index - at.depth]),
            Head::Bound(index) => Some(Head::Bound(index - key.len()).of(&[])),
            _ => None,
        })
    }

    /// Turns the `width` free variables from `level` on into the lowest loose indices.
    pub(crate) fn bind(self, level: usize, width: usize) -> Self {
        self.rewrite(&|at, term, head, _| match head {
            _ if term.loose() <= at.depth && term.scope().free <= level => Some(term),
            Head::Bound(index) => Some(Head::Bound(index + width).of(&[])),
            Head::Free(free) => Some(Head::Bound(at.depth + free - level).of(&[])),
            _ => None,
        })
    }

    pub(crate) fn rewrite(self, rule: Rule<'_>) -> Self {
        Rewriter::new(rule).rewrite(self)
    }
}

/// Returns the replacement of a term with this head and these operands, or `None` to rewrite only its operands.
pub(crate) type Rule<'a> = &'a dyn Fn(&mut Rewriter<'_>, Term, Head, &[Term]) -> Option<Term>;

/// Applies a rule from the root of a term downwards, and once to each distinct subterm.
pub(crate) struct Rewriter<'a> {
    rule: Rule<'a>,
    memo: HashMap<(Term, usize), Term>,
    /// The number of variables that are bound around the current subterm.
    depth: usize,
}

impl<'a> Rewriter<'a> {
    pub(crate) fn new(rule: Rule<'a>) -> Self {
        Self {
            rule,
            memo: HashMap::default(),
            depth: 0,
        }
    }

    pub(crate) fn rewrite(&mut self, term: Term) -> Term {
        let Some((head, operands)) = term.node() else {
            return term;
        };
        if let Some(known) = self.memo.get(&(term, self.depth)) {
            return *known;
        }
        let replaced = (self.rule)(self, term, head, &operands);
        self.depth += head.width();
        let result = replaced.unwrap_or_else(|| self.rebuild(head, &operands));
        self.depth -= head.width();
        self.memo.insert((term, self.depth), result);
        result
    }

    /// Applies a head to its rewritten operands. Those that cannot affect the result are skipped.
    fn rebuild(&mut self, head: Head, operands: &[Term]) -> Term {
        let mut operands = operands.to_vec();
        for at in 0..operands.len() {
            operands[at] = match (head, operands[0], at) {
                (Head::And | Head::Ite, Term::FALSE, 1) | (Head::Ite, Term::TRUE, 2) => continue,
                _ => self.rewrite(operands[at]),
            };
        }
        head.of(&operands)
    }
}
