//! Users' questions about a view `V` of each state. The built-in subjects and users' nodes each have their own view.

pub mod weakest;

use std::sync::Arc;

use concord_search::model::Kind;
use stateright::Model;

use crate::Check;
use crate::extension::CheckExtension as _;

/// A function of the view. A predicate returns 0 or 1.
pub type Measure<V> = Arc<dyn Fn(&V) -> u64 + Send + Sync>;
/// Describes the violation in a view.
pub type Explainer<V> = Arc<dyn Fn(&V) -> String + Send + Sync>;

/// The kind of a question.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Always,
    Sometimes,
    EventuallyAlways,
    LeadsTo,
    Maximize,
}

/// One of the functions of a question.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The premise of a `leads_to`.
    Trigger,
    /// The predicate, the goal or the quantity.
    Measure,
}

/// A question with its name.
pub struct Question<V> {
    pub name: &'static str,
    pub operator: Operator,
    trigger: Option<Measure<V>>,
    measure: Measure<V>,
    pub explainer: Option<Explainer<V>>,
}

impl<V> Clone for Question<V> {
    fn clone(&self) -> Self {
        Question {
            trigger: self.trigger.clone(),
            measure: Arc::clone(&self.measure),
            explainer: self.explainer.clone(),
            ..*self
        }
    }
}

impl Operator {
    /// Returns the kind of the property that answers such a question.
    pub fn kind(self) -> Kind {
        match self {
            Operator::Always | Operator::Maximize => Kind::Always,
            Operator::Sometimes => Kind::Sometimes,
            Operator::EventuallyAlways => Kind::EventuallyAlways,
            Operator::LeadsTo => Kind::LeadsTo,
        }
    }

    /// Returns whether an execution can violate such a question.
    pub fn is_refutable(self) -> bool {
        !matches!(self, Operator::Sometimes | Operator::Maximize)
    }

    /// Returns whether a part is the goal of a liveness property. A goal must also hold while the system stutters, so it
    /// cannot read the last step.
    pub fn is_goal(self, part: Part) -> bool {
        part == Part::Measure && self.kind().is_liveness()
    }

    /// Adds a question to a check. `value` returns the result of one of its functions in a state.
    pub fn ask<M: Model + 'static>(
        self,
        check: Check<M>,
        name: &'static str,
        value: impl Fn(&M, &M::State, Part) -> u64 + Clone + Send + Sync + 'static,
    ) -> Check<M> {
        let holds = |part| {
            let value = value.clone();
            move |model: &M, state: &M::State| value(model, state, part) > 0
        };
        match self {
            Operator::Always => check.always(name, holds(Part::Measure)),
            Operator::Sometimes => check.sometimes(name, holds(Part::Measure)),
            Operator::EventuallyAlways => check.eventually_always(name, holds(Part::Measure)),
            Operator::LeadsTo => check.leads_to(name, holds(Part::Trigger), holds(Part::Measure)),
            Operator::Maximize => {
                check.maximize(name, move |model, state| value(model, state, Part::Measure))
            }
        }
    }
}

impl<V> Question<V> {
    /// Creates a question with one predicate.
    pub fn new(
        name: &'static str,
        operator: Operator,
        holds: impl Fn(&V) -> bool + Send + Sync + 'static,
    ) -> Self {
        Question {
            name,
            operator,
            trigger: None,
            measure: Arc::new(move |view| holds(view).into()),
            explainer: None,
        }
    }

    /// Creates the question whether `to` follows whenever `from` holds.
    pub fn leads_to(
        name: &'static str,
        from: impl Fn(&V) -> bool + Send + Sync + 'static,
        to: impl Fn(&V) -> bool + Send + Sync + 'static,
    ) -> Self {
        Question {
            trigger: Some(Arc::new(move |view| from(view).into())),
            ..Question::new(name, Operator::LeadsTo, to)
        }
    }

    /// Creates the question for the greatest value of a quantity.
    pub fn maximize<N: TryInto<u64>>(
        name: &'static str,
        quantity: impl Fn(&V) -> N + Send + Sync + 'static,
    ) -> Self {
        let measure = move |view: &V| {
            let value = quantity(view).try_into().ok();
            value.expect("a quantity is from 0 to 2^64 - 1")
        };
        Question {
            name,
            operator: Operator::Maximize,
            trigger: None,
            measure: Arc::new(measure),
            explainer: None,
        }
    }

    /// Sets the explainer of the last of these questions.
    ///
    /// # Panics
    ///
    /// If there is none.
    #[track_caller]
    pub fn explain_last(
        questions: &mut [Self],
        explain: impl Fn(&V) -> String + Send + Sync + 'static,
    ) {
        let last = questions
            .last_mut()
            .expect("`explains` follows its property");
        last.explainer = Some(Arc::new(explain));
    }

    /// Calls one of the user's functions. A missing trigger has the value 0.
    pub fn value(&self, part: Part, view: &V) -> u64 {
        match part {
            Part::Trigger => self.trigger.as_ref().map_or(0, |trigger| trigger(view)),
            Part::Measure => (self.measure)(view),
        }
    }
}
