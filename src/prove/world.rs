//! The steps of an execution of a fixed set of replicas, on native values or on terms.

use serde::Serialize;

use crate::context::{Context, select};
use crate::property::{CONVERGES, LEADS, SUBSUMES};
use crate::symbolic::paths;
use crate::symbolic::term::Term;
use crate::text::Rule;
use crate::value::Value;

/// The replicas, and everything that they have sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct World {
    pub(crate) replicas: Vec<Stamped>,
    /// The author and the contents of each message. Its number is its author's entry in its clock.
    pub(crate) sent: Vec<(Term, Stamped)>,
}

/// A state or a message with a vector clock. A state-based replica counts only the states that it has sent itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub(crate) struct Stamped {
    pub(crate) clock: Vec<Term>,
    pub(crate) value: Value,
}

/// A replica applies `op`, or else receives the message of `author` with this `number`.
pub(crate) struct Step {
    pub(crate) replica: Term,
    pub(crate) is_operation: Term,
    pub(crate) op: Value,
    pub(crate) author: Term,
    pub(crate) number: Term,
}

impl Stamped {
    fn select(condition: Term, yes: &Self, no: &Self) -> Self {
        Self {
            clock: paths::select(condition, &yes.clock, &no.clock),
            value: select(condition, &yes.value, &no.value),
        }
    }

    fn count(&self, replica: Term) -> Term {
        pick(replica, 0, &self.clock, select_term)
    }

    fn has_all_of(&self, other: &Self) -> Term {
        let counts = other.clock.iter().zip(&self.clock);
        Term::all(counts.map(|(needed, has)| needed.at_most(*has)))
    }

    /// Counts one more message of `replica`.
    fn tick(&mut self, replica: Term) {
        for (at, count) in self.clock.iter_mut().enumerate() {
            let is_author = replica.equals(Term::index(at));
            *count = is_author.select(count.plus(Term::Int(1)), *count);
        }
    }
}

impl World {
    pub(crate) fn new(context: &mut Context<'_>, ids: &[Value]) -> Self {
        let value = context.call("default", &[]);
        for id in ids {
            context.check_hints(&value, id, &value);
        }
        context.check_queries(&value);
        let clock = vec![Term::ZERO; ids.len()];
        Self {
            replicas: vec![Stamped { clock, value }; ids.len()],
            sent: Vec::new(),
        }
    }

    /// Assumes that a step is possible, takes it, and checks the replica against the next two.
    pub(crate) fn take(&mut self, context: &mut Context<'_>, ids: &[Value], step: &Step) {
        let rule = context.program.rule;
        let [me, peer] = [0, 1].map(|offset| pick(step.replica, offset, ids, select));
        let [mut replica, next, last] =
            [0, 1, 2].map(|offset| pick(step.replica, offset, &self.replicas, Stamped::select));
        let received = context.when(step.is_operation.not(), |context| {
            self.receive(context, &replica, step)
        });
        let (applied, message) = context.when(step.is_operation, |context| {
            let call = [&replica.value, &me, &step.op];
            let message = (rule == Rule::OpBased).then(|| context.call_allowed("prepare", call));
            let applied = match &message {
                Some(message) => context.call("apply", &[&replica.value, message]),
                None => context.call_allowed("update", call),
            };
            context.check_effect(call, &applied, &next.value);
            if let Some(message) = &message {
                self.check_commutes(context, step.replica, &replica, message, &applied);
            }
            (applied, message)
        });
        replica.value = select(step.is_operation, &applied, &received);
        if let Some(value) = message {
            replica.tick(step.is_operation.select(step.replica, step.author));
            let author = step.is_operation.select(step.replica, NOBODY);
            let clock = replica.clock.clone();
            self.sent.push((author, Stamped { clock, value }));
        } else if rule == Rule::StateBased {
            replica.tick(step.replica);
            self.sent.push((step.replica, replica.clone()));
        }
        self.sent.retain(|(author, _)| *author != NOBODY);
        // The order of sending does not distinguish worlds.
        self.sent.sort();
        let other = if ids.len() > 1 { &next } else { &replica };
        if ids.len() > 1 {
            check(context, &replica, [&next, &last]);
            context.ensure(LEADS, &[&next.value, &peer, &replica.value]);
        }
        context.check_hints(&replica.value, &me, &other.value);
        context.check_queries(&replica.value);
        for (at, old) in self.replicas.iter_mut().enumerate() {
            *old = Stamped::select(step.replica.equals(Term::index(at)), &replica, old);
        }
    }

    /// Assumes that the step's message can arrive, and returns the state after it.
    fn receive(&self, context: &mut Context<'_>, replica: &Stamped, step: &Step) -> Value {
        let rule = context.program.rule;
        let (can_arrive, message) = self.message(rule, replica, [step.author, step.number]);
        context.assume(can_arrive);
        match (message, rule) {
            (None, _) => replica.value.clone(),
            (Some(message), Rule::OpBased) => context.call("apply", &[&replica.value, &message]),
            (Some(state), _) => context.call("merge", &[&replica.value, &state]),
        }
    }

    /// Returns whether the message with an author and a number exists and can arrive at a replica, and its contents.
    fn message(&self, rule: Rule, replica: &Stamped, id: [Term; 2]) -> (Term, Option<Value>) {
        let mut can_arrive = Term::FALSE;
        let mut message = None;
        for (sender, sent) in &self.sent {
            let is_chosen = Term::are_equal(&[*sender, sent.count(*sender)], &id);
            can_arrive = can_arrive.or(is_chosen);
            if is_chosen != Term::FALSE {
                let earlier = message.as_ref().unwrap_or(sent);
                message = Some(Stamped::select(is_chosen, sent, earlier));
            }
        }
        if let (Some(message), Rule::OpBased, [author, number]) = (&message, rule, id) {
            let mut after = replica.clone();
            after.tick(author);
            let is_next = after.count(author).equals(number);
            can_arrive = can_arrive.and(after.has_all_of(message)).and(is_next);
        }
        (can_arrive, message.map(|message| message.value))
    }

    /// Checks that a replica's new message commutes with the next one of a peer, which is concurrent with it. This
    /// finds a divergence two deliveries before the replicas show it.
    fn check_commutes(
        &self,
        context: &mut Context<'_>,
        index: Term,
        replica: &Stamped,
        ours: &Value,
        applied: &Value,
    ) {
        let indices: Vec<_> = (0..self.replicas.len()).map(Term::index).collect();
        let peer = pick(index, 1, &indices, select_term);
        let next = [peer, replica.count(peer).plus(Term::Int(1))];
        let (can_arrive, Some(theirs)) = self.message(Rule::OpBased, replica, next) else {
            return;
        };
        context.when(can_arrive, |context| {
            let ours_first = context.call("apply", &[applied, &theirs]);
            let received = context.call("apply", &[&replica.value, &theirs]);
            let theirs_first = context.call("apply", &[&received, ours]);
            context.ensure_equal(CONVERGES, [&ours_first, &theirs_first], &[&replica.value]);
        });
    }
}

/// The author of a message that was not sent.
const NOBODY: Term = Term::Int(-1);

fn check(context: &mut Context<'_>, replica: &Stamped, others: [&Stamped; 2]) {
    if context.program.rule == Rule::StateBased {
        context.check_laws(&replica.value, &others[0].value, &others[1].value);
        return;
    }
    for other in others {
        for [later, earlier] in [[replica, other], [other, replica]] {
            context.when(later.has_all_of(earlier), |context| {
                context.ensure(SUBSUMES, &[&later.value, &earlier.value]);
            });
        }
        let has_same_operations = Term::are_equal(&replica.clock, &other.clock);
        context.when(has_same_operations, |context| {
            context.ensure_equal(CONVERGES, [&replica.value, &other.value], &[])
        });
    }
}

fn select_term(condition: Term, yes: &Term, no: &Term) -> Term {
    condition.select(*yes, *no)
}

/// Returns the item that is `offset` places after `index`, in a cycle.
fn pick<T: Clone>(index: Term, offset: usize, items: &[T], select: fn(Term, &T, &T) -> T) -> T {
    let item = |at: usize| &items[(at + offset) % items.len()];
    match index {
        Term::Int(at) => item(at.max(0) as usize).clone(),
        _ => (1..items.len()).fold(item(0).clone(), |other, at| {
            select(index.equals(Term::index(at)), item(at), &other)
        }),
    }
}
