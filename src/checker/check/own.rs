//! A model that says nothing but what stateright asks for, as one that the checker searches.

use std::any::Any;
use std::fmt::{self, Debug, Display, Write as _};
use std::hash::{BuildHasher as _, Hash, Hasher};
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use send_wrapper::SendWrapper;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use stateright::Model;

use crate::checker::{
    self, Bounds, Checkable, Counterexample, Explanation, Fairness, Job, Judges, Limits, Mark,
    Observer, Reproduction, Simulated, Verdict, Walks, conditions, fingerprint, mark_of,
};
use crate::cluster::letter;
use crate::conformance::Specification;
use crate::readable;

/// A predicate on states.
pub(super) type Test<M> = Box<dyn Fn(&M, &<M as Model>::State) -> bool + Send + Sync>;

/// Says what matters of a state.
pub(super) type Label<M> = Arc<dyn Fn(&M, &<M as Model>::State) -> String + Send + Sync>;

/// Gives the representative of a state.
pub(super) type Symmetry<M> = fn(&<M as Model>::State) -> <M as Model>::State;

/// Says of an action whether it is meant.
pub(super) type Selects<M> = Box<dyn Fn(&<M as Model>::Action) -> bool + Send + Sync>;

/// What is claimed under a name.
pub(super) struct Claim<M: Model> {
    pub(super) told: Told,
    tests: Vec<Test<M>>,
}

/// What people read about a claim.
#[derive(Clone, Copy)]
pub(super) struct Told {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// One sentence, if there is one.
    pub(super) statement: &'static str,
    /// Its id in a spec.
    pub(super) id: Option<&'static str>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Always,
    Sometimes,
    Eventually,
    EventuallyAlways,
    LeadsTo,
}

/// A predicate, and its values where there is no state.
struct Judged<M: Model> {
    /// The claim that it belongs to.
    name: &'static str,
    test: Test<M>,
    /// Beyond the boundary. What is owed stays owed there.
    beyond: bool,
    /// After a step that could not be computed. Nothing is owed there, nor where the predicate panics.
    nowhere: bool,
}

/// The claim that every step can be computed, and is the same at every call, and that no predicate panics.
/// It comes last.
pub(super) const STEPS: &str = "every step can be computed";

/// Calls of the model that are made twice: the first ones, and then one of so many.
const FIRST: usize = 1_000;
const ONE_OF: usize = 64;

/// The very first calls are made that many times more: small models have no others, and two calls that
/// leave it to chance are often equal.
const VERY_FIRST: usize = 100;
const REPEATS: usize = 16;

/// Kinds of action, by the fairness that is owed to them.
const ANY: &str = "action";
const WEAK: &str = "weakly fair action";
const STRONG: &str = "strongly fair action";
const FAIR: Fairness = Fairness {
    weak: &[WEAK],
    strong: &[STRONG],
};

/// The model with its claims.
pub(super) struct Own<M: Model> {
    model: Arc<M>,
    pub(super) claims: Arc<[Told]>,
    predicates: Arc<[Judged<M>]>,
    fair: Arc<[Vec<Selects<M>>; 2]>,
    /// Whether a path may end where anything is possible.
    pub(super) may_stop: bool,
    /// What drawings say of a state.
    pub(super) label: Option<Label<M>>,
    pub(super) symmetry: Option<Symmetry<M>>,
    /// Whether what lies beyond the boundary is a state, of which nothing else is known.
    pub(super) shows_beyond: bool,
    /// Whether [`STEPS`] looks for the state in which a predicate panics.
    pub(super) seeks_panic: bool,
    /// Whether panics are caught, and a sample of steps is computed twice.
    is_watched: bool,
    noted: Noted,
}

/// What came up while steps were computed.
#[derive(Default)]
struct Noted {
    /// Whether the boundary cut off some step.
    has_cut: AtomicBool,
    /// Whether a predicate panicked.
    has_panicked: AtomicBool,
    computed: AtomicUsize,
    /// Why the last step or predicate that could not be computed could not.
    trouble: Mutex<Option<String>>,
}

/// The same model, for another search.
impl<M: Model> Clone for Own<M> {
    fn clone(&self) -> Self {
        Own {
            model: Arc::clone(&self.model),
            claims: Arc::clone(&self.claims),
            predicates: Arc::clone(&self.predicates),
            fair: Arc::clone(&self.fair),
            may_stop: self.may_stop,
            label: self.label.clone(),
            symmetry: self.symmetry,
            shows_beyond: self.shows_beyond,
            seeks_panic: self.seeks_panic,
            is_watched: self.is_watched,
            noted: Noted::default(),
        }
    }
}

/// Where a path can be.
#[derive(Clone, PartialEq, Hash)]
pub(super) enum Place<S> {
    Within(S),
    /// Beyond the boundary of the model.
    Beyond,
    /// After a step that could not be computed.
    Nowhere,
}

impl<S: PartialEq> Eq for Place<S> {}

/// A step that a model can take.
#[derive(Clone)]
pub(super) enum Move<A> {
    /// The action of this number, which stateright does not ask to be [`Send`]: a thread keeps its own.
    Take(u32, SendWrapper<A>),
    /// The action of this number, as a saved counterexample has it.
    Numbered(u32),
    /// Nothing happens any more.
    Stop,
    /// The actions themselves could not be computed.
    Fail,
}

const STOP: u32 = u32::MAX;
const FAIL: u32 = u32::MAX - 1;

impl<A> Move<A> {
    pub(super) fn number(&self) -> u32 {
        match self {
            Move::Take(number, _) | Move::Numbered(number) => *number,
            Move::Stop => STOP,
            Move::Fail => FAIL,
        }
    }
}

impl<A> PartialEq for Move<A> {
    fn eq(&self, other: &Self) -> bool {
        self.number() == other.number()
    }
}

impl<A> Eq for Move<A> {}

impl<M: Model> Claim<M> {
    pub(super) fn new(name: &'static str, kind: Kind, tests: Vec<Test<M>>) -> Self {
        let told = Told {
            name,
            kind,
            statement: "",
            id: None,
        };
        Claim { told, tests }
    }
}

impl Kind {
    pub(super) fn is_liveness(self) -> bool {
        !matches!(self, Kind::Always | Kind::Sometimes)
    }

    /// As reports know it: there a goal that lasts is an `eventually`, too.
    pub(super) fn reported(self) -> checker::Kind {
        match self {
            Kind::Always => checker::Kind::Always,
            Kind::Sometimes => checker::Kind::Sometimes,
            Kind::Eventually | Kind::EventuallyAlways => checker::Kind::Eventually,
            Kind::LeadsTo => checker::Kind::LeadsTo,
        }
    }

    /// The values of its predicates beyond the boundary and nowhere.
    fn elsewhere(self) -> &'static [(bool, bool)] {
        match self {
            Kind::Always => &[(true, true)],
            Kind::Sometimes => &[(false, false)],
            Kind::Eventually | Kind::EventuallyAlways => &[(false, true)],
            Kind::LeadsTo => &[(false, false), (false, true)],
        }
    }
}

impl<M: Model> Own<M> {
    pub(super) fn new(
        model: M,
        claims: Vec<Claim<M>>,
        fair: [Vec<Selects<M>>; 2],
        may_stop: bool,
    ) -> Self {
        let mut predicates = Vec::new();
        let named = claims.into_iter().map(|claim| {
            let Told { name, kind, .. } = claim.told;
            let tests = claim.tests.into_iter().zip(kind.elsewhere());
            predicates.extend(tests.map(|(test, (beyond, nowhere))| Judged {
                name,
                test,
                beyond: *beyond,
                nowhere: *nowhere,
            }));
            claim.told
        });
        Own {
            claims: named.collect(),
            predicates: predicates.into(),
            model: Arc::new(model),
            fair: Arc::new(fair),
            may_stop,
            label: None,
            symmetry: None,
            shows_beyond: false,
            seeks_panic: false,
            is_watched: true,
            noted: Noted::default(),
        }
    }

    pub(super) fn has_cut(&self) -> bool {
        self.noted.has_cut.load(Ordering::Relaxed)
    }

    pub(super) fn has_panicked(&self) -> bool {
        self.noted.has_panicked.load(Ordering::Relaxed)
    }

    pub(super) fn owes_fairness(&self) -> bool {
        self.fair.iter().any(|selects| !selects.is_empty())
    }

    /// Why the last step or predicate that could not be computed could not.
    pub(super) fn trouble(&self) -> Option<String> {
        let trouble = self.noted.trouble.lock();
        trouble.unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note(&self, why: String) {
        let trouble = self.noted.trouble.lock();
        *trouble.unwrap_or_else(PoisonError::into_inner) = Some(why);
    }

    /// What the model gives, or nothing if it panics.
    fn attempt<R>(&self, call: impl FnOnce() -> R) -> Option<R> {
        self.attempt_of("it", call)
    }

    /// What user code gives, or nothing if it panics. `who` does so, for people.
    fn attempt_of<R>(&self, who: impl Display, call: impl FnOnce() -> R) -> Option<R> {
        if !self.is_watched {
            return Some(call());
        }
        catch_unwind(AssertUnwindSafe(call))
            .map_err(|panic| self.note(format!("{who} panics: {}", message(&*panic))))
            .ok()
    }

    /// The value of a predicate, or nothing if it panics.
    fn judge(&self, predicate: &Judged<M>, state: &M::State) -> Option<bool> {
        let who = format_args!("the predicate of {:?}", predicate.name);
        let value = self.attempt_of(who, || (predicate.test)(&self.model, state));
        if value.is_none() {
            self.noted.has_panicked.store(true, Ordering::Relaxed);
        }
        value
    }

    /// Whether `call` gives `value` again. Only a sample is asked.
    fn is_stable<R: PartialEq>(&self, value: &R, call: impl Fn() -> R) -> bool {
        let repeats = match self.noted.computed.fetch_add(1, Ordering::Relaxed) {
            _ if !self.is_watched => 0,
            ..VERY_FIRST => REPEATS,
            computed if computed < FIRST || computed.is_multiple_of(ONE_OF) => 1,
            _ => 0,
        };
        (0..repeats).all(|_| self.attempt(&call).is_some_and(|again| again == *value))
    }
}

fn message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("without a message")
}

impl<M> Own<M>
where
    M: Model<State: PartialEq + Debug, Action: Clone + PartialEq + Debug>,
{
    /// The actions of a state; none if they cannot be computed.
    fn enabled(&self, state: &M::State) -> Option<Vec<M::Action>> {
        let compute = || {
            let mut actions = Vec::new();
            self.model.actions(state, &mut actions);
            actions
        };
        let actions = self.attempt(compute)?;
        if !self.is_stable(&actions, compute) {
            let why = "`actions` gives other actions, or another order, when it is asked again";
            self.note(format!("{why} in {state:?}"));
            return None;
        }
        Some(actions)
    }

    /// Where an action leads; none if it does nothing, or leads where the search does not go.
    fn successor(&self, state: &M::State, action: &M::Action) -> Option<Place<M::State>> {
        let compute = || self.model.next_state(state, action.clone());
        let Some(next) = self.attempt(compute) else {
            return Some(Place::Nowhere);
        };
        if !self.is_stable(&next, compute) {
            let why = "`next_state` gives another state when it is asked again";
            self.note(format!("{why} for {action:?} in {state:?}"));
            return Some(Place::Nowhere);
        }
        let next = next?;
        let Some(is_within) = self.attempt(|| self.model.within_boundary(&next)) else {
            return Some(Place::Nowhere);
        };
        if is_within {
            return Some(Place::Within(next));
        }
        self.noted.has_cut.store(true, Ordering::Relaxed);
        self.shows_beyond.then_some(Place::Beyond)
    }
}

impl<M> Own<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    /// Executes a counterexample, whatever it was found by.
    pub(super) fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction {
        checker::reproduce(&self.for_path(&recorded.actions()), recorded, explanation)
    }

    /// The model with nothing but its own states and steps.
    pub(super) fn specification(&self, name: &str, variant: Option<&str>) -> Specification {
        Specification::new(
            Own {
                may_stop: false,
                is_watched: false,
                ..self.clone()
            },
            name,
            variant,
        )
    }

    /// Makes random walks.
    pub(super) fn simulate(
        &self,
        job: Job<'_>,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Simulated {
        let own = self.for_path(&[]);
        let mut simulated = checker::simulate(&own, job, walks, limits, observer);
        let outcome = &mut simulated.outcome;
        // Its kinds of action are those of fairness, and say nothing to people.
        outcome.run.actions.clear();
        outcome
            .run
            .properties
            .retain(|property| property.name != STEPS || property.verdict == Verdict::Violated);
        if let Some(found) = outcome
            .counterexamples
            .iter_mut()
            .find(|found| found.property == STEPS)
        {
            // Other walks may have had other trouble since.
            checker::reproduce(&own, found, None);
            if let (Some(last), Some(why)) = (found.steps.last_mut(), own.trouble()) {
                last.text = format!("{} ({why})", last.text);
            }
        }
        simulated
    }

    /// What people are shown of a counterexample.
    pub(super) fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        checker::explain_found(&self.for_path(&found.actions()), found)
    }

    /// The model that takes steps which were recorded.
    pub(super) fn for_path(&self, actions: &[Value]) -> Self {
        let mut own = self.clone();
        own.seeks_panic = true;
        own.may_stop |= actions.contains(&STOP.into());
        own
    }
}

impl<M> Model for Own<M>
where
    M: Model<State: Clone + PartialEq + Debug, Action: Clone + PartialEq + Debug>,
{
    type State = Place<M::State>;
    type Action = Move<M::Action>;

    fn init_states(&self) -> Vec<Self::State> {
        let states = self.model.init_states().into_iter();
        let within = states.filter(|state| self.model.within_boundary(state));
        within.map(Place::Within).collect()
    }

    fn actions(&self, place: &Self::State, moves: &mut Vec<Self::Action>) {
        let Place::Within(state) = place else {
            return;
        };
        match self.enabled(state) {
            Some(actions) => {
                let numbered = (0..).zip(actions);
                moves.extend(numbered.map(|(at, action)| Move::Take(at, SendWrapper::new(action))));
            }
            None => moves.push(Move::Fail),
        }
        if self.may_stop {
            moves.push(Move::Stop);
        }
    }

    fn next_state(&self, place: &Self::State, step: Self::Action) -> Option<Self::State> {
        let Place::Within(state) = place else {
            return None;
        };
        match step {
            Move::Take(_, action) => self.successor(state, &action),
            Move::Numbered(number) => {
                let action = self.enabled(state)?.into_iter().nth(number as usize)?;
                self.successor(state, &action)
            }
            Move::Stop => Some(place.clone()),
            Move::Fail => Some(Place::Nowhere),
        }
    }
}

impl<M> Judges for Own<M>
where
    M: Model<State: Clone + PartialEq + Debug, Action: Clone + PartialEq + Debug>,
{
    fn holds(&self, predicate: usize, place: &Self::State) -> bool {
        let Some(predicate) = self.predicates.get(predicate) else {
            // The one of [`STEPS`].
            return match place {
                Place::Within(state) if self.seeks_panic => {
                    let mut predicates = self.predicates.iter();
                    predicates.all(|predicate| self.judge(predicate, state).is_some())
                }
                // One panic is enough to end this search.
                Place::Within(_) => !self.has_panicked(),
                Place::Beyond => true,
                Place::Nowhere => false,
            };
        };
        match place {
            Place::Within(_) if self.has_panicked() => predicate.nowhere,
            Place::Within(state) => self.judge(predicate, state).unwrap_or(predicate.nowhere),
            Place::Beyond => predicate.beyond,
            Place::Nowhere => predicate.nowhere,
        }
    }
}

impl<M> Checkable for Own<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    fn bounds(&self) -> Bounds {
        Bounds::new()
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec![ANY, WEAK, STRONG]
    }

    fn kind_of(&self, step: &Self::Action) -> &'static str {
        let Move::Take(_, action) = step else {
            return ANY;
        };
        let [weak, strong] = &*self.fair;
        let is_meant = |selects: &Vec<Selects<M>>| selects.iter().any(|selects| selects(action));
        match () {
            () if is_meant(strong) => STRONG,
            () if is_meant(weak) => WEAK,
            () => ANY,
        }
    }

    /// Actions need not be [`Hash`], so their text tells them apart.
    fn instance_of(&self, step: &Self::Action) -> u64 {
        let mut text = Hashed(foldhash::quality::FixedState::default().build_hasher());
        if let Move::Take(_, action) = step {
            write!(text, "{:?}", **action).expect("a hasher takes everything");
        }
        text.0.finish()
    }

    fn describe(&self, step: &Self::Action) -> String {
        match step {
            Move::Take(_, action) => self.model.format_action(action),
            Move::Numbered(number) => format!("action {number}"),
            Move::Stop => "nothing happens any more".to_owned(),
            Move::Fail => "the actions cannot be computed".to_owned(),
        }
    }

    fn claims(&self) -> Vec<checker::Claim<Self>> {
        let conditions = conditions::<Self>();
        let mut conditions = conditions.into_iter();
        let mut next = || {
            conditions
                .next()
                .expect("a model has at most 63 predicates")
        };
        let mut claims = Vec::new();
        for Told { name, kind, .. } in self.claims.iter() {
            let goal = match kind {
                Kind::Always => checker::Goal::Always(next()),
                Kind::Sometimes => checker::Goal::Sometimes(next()),
                Kind::Eventually | Kind::EventuallyAlways => checker::Goal::Eventually(next()),
                Kind::LeadsTo => checker::Goal::LeadsTo(next(), next()),
            };
            let fairness = match kind.is_liveness() {
                true => FAIR,
                false => Fairness::default(),
            };
            claims.push(checker::Claim {
                name,
                goal,
                fairness,
            });
        }
        claims.push(checker::Claim::always(STEPS, next()));
        claims
    }

    fn readable(&self, place: &Self::State) -> Value {
        match place {
            Place::Within(state) => readable::of(state),
            other => readable::of(other),
        }
    }

    fn logged_state(&self, place: &Self::State) -> Value {
        readable::data(place)
    }

    /// The name of the variant and its fields; an action without a name is its own kind.
    fn logged_action(&self, step: &Self::Action) -> (String, Value) {
        let mut args = readable::data(step);
        let name = args
            .as_object_mut()
            .and_then(|fields| fields.remove(readable::NAME));
        (readable::compact(name.as_ref().unwrap_or(&args)), args)
    }

    fn write_identity(&self, step: &Self::Action, out: &mut Vec<u8>) {
        write!(out, "{step:?}").expect("a vector takes everything");
    }

    fn may_log(&self, _: &str) -> bool {
        true
    }

    fn label(&self, place: &Self::State) -> Option<String> {
        let (Some(label), Place::Within(state)) = (&self.label, place) else {
            return None;
        };
        Some(label(&self.model, state))
    }

    /// Numbers stand for the nodes of a cluster, which its states name by letters.
    fn marks(&self, states: &[Self::State], steps: &[Self::Action]) -> Vec<Vec<Mark>> {
        let first = states.first().map(|place| self.readable(place));
        let name = |lane: &str| {
            let letter = lane.parse().ok().filter(|node| *node < 8).map(letter);
            let letter = letter.map(String::from);
            let is_named = |letter: &String| {
                first
                    .as_ref()
                    .is_some_and(|state| state.get(letter).is_some())
            };
            letter.filter(is_named).unwrap_or_else(|| lane.to_owned())
        };
        let marks = steps.iter().map(|step| match step {
            Move::Take(_, action) => Vec::from_iter(mark_of(&readable::of(&**action), name)),
            _ => Vec::new(),
        });
        marks.collect()
    }

    /// The variant, where actions are an enum.
    fn class_of(&self, step: &Self::Action) -> u64 {
        match step {
            Move::Take(_, action) => fingerprint(&std::mem::discriminant(&**action)),
            _ => 0,
        }
    }

    fn representative(&self, place: &Self::State) -> Option<Self::State> {
        let (Some(symmetry), Place::Within(state)) = (self.symmetry, place) else {
            return None;
        };
        Some(Place::Within(symmetry(state)))
    }

    fn notes(&self) -> u64 {
        u64::from(self.has_cut()) | u64::from(self.has_panicked()) << 1
    }

    fn recall(&self, notes: u64) {
        self.noted
            .has_cut
            .fetch_or(notes & 1 != 0, Ordering::Relaxed);
        self.noted
            .has_panicked
            .fetch_or(notes & 2 != 0, Ordering::Relaxed);
    }

    fn is_for_good(&self, claim: usize) -> bool {
        let claim = self.claims.get(claim);
        claim.is_some_and(|claim| claim.kind == Kind::EventuallyAlways)
    }
}

/// Text on its way into a hash.
struct Hashed<H>(H);

impl<H: Hasher> fmt::Write for Hashed<H> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}

impl<S: Debug> Debug for Place<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Within(state) => state.fmt(f),
            Place::Beyond => f.write_str("beyond the boundary"),
            Place::Nowhere => f.write_str("no state"),
        }
    }
}

impl<A: Debug> Debug for Move<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Move::Take(_, action) => (**action).fmt(f),
            other => write!(f, "action {}", other.number()),
        }
    }
}

/// States need no JSON form: their text stands for them.
impl<S: Debug> Serialize for Place<S> {
    fn serialize<Z: Serializer>(&self, serializer: Z) -> Result<Z::Ok, Z::Error> {
        serializer.collect_str(&format_args!("{self:?}"))
    }
}

impl<A> Serialize for Move<A> {
    fn serialize<Z: Serializer>(&self, serializer: Z) -> Result<Z::Ok, Z::Error> {
        self.number().serialize(serializer)
    }
}

impl<'de, A> Deserialize<'de> for Move<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match u32::deserialize(deserializer)? {
            STOP => Move::Stop,
            FAIL => Move::Fail,
            number => Move::Numbered(number),
        })
    }
}
