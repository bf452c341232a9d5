//! A property with its documentation.

use stateright::Model;

use super::{Assumption, Claim, Property};

/// A property with its documentation.
///
/// ```
/// # use concord_search::model::Claim;
/// # use stateright::{Model, Property};
/// # struct Count;
/// # impl Model for Count {
/// #     type State = u8;
/// #     type Action = ();
/// #     fn init_states(&self) -> Vec<u8> { vec![0] }
/// #     fn actions(&self, _: &u8, actions: &mut Vec<()>) { actions.push(()) }
/// #     fn next_state(&self, last: &u8, _: ()) -> Option<u8> { Some((last + 1) % 3) }
/// #     fn properties(&self) -> Vec<Property<Self>> { Vec::new() }
/// # }
/// let claim = Claim::<Count>::always("bounded", |_, count| *count < 3)
///     .stated("The count stays below three.")
///     .id("CNT-S1")
///     .witness("full");
/// assert_eq!(claim.claim.name, "bounded");
/// ```
pub struct Stated<M: Model> {
    /// The property's name, predicates and fairness.
    pub claim: Claim<M>,
    /// A one-sentence description of the property.
    pub statement: &'static str,
    /// The property's id in the specification, if any, such as `CTR-S3`.
    pub id: Option<&'static str>,
    /// The `sometimes` property that shows that this property does not hold vacuously.
    pub witness: Option<&'static str>,
    is_claimed: bool,
    explains: Option<fn(&M, &M::State) -> String>,
    explains_path: Option<PathExplainer<M>>,
    assumptions: Vec<Assumption<M>>,
}

type PathExplainer<M> = fn(&M, &[<M as Model>::State], &[<M as Model>::Action]) -> String;

impl<M: Model> Claim<M> {
    /// Attaches a one-sentence description to the property.
    pub fn stated(self, statement: &'static str) -> Stated<M> {
        Stated {
            claim: self,
            statement,
            id: None,
            witness: None,
            is_claimed: true,
            explains: None,
            explains_path: None,
            assumptions: Vec::new(),
        }
    }
}

impl<M: Model> Stated<M> {
    /// Sets the property's id in the specification.
    #[must_use]
    pub fn id(mut self, id: &'static str) -> Self {
        self.id = Some(id);
        self
    }

    /// Uses the property's name as its id in the specification.
    #[must_use]
    pub fn named_in_spec(self) -> Self {
        let name = self.claim.name;
        self.id(name)
    }

    /// Sets the `sometimes` property that shows that this property does not hold vacuously.
    #[must_use]
    pub fn witness(mut self, name: &'static str) -> Self {
        self.witness = Some(name);
        self
    }

    /// Enables the property only if `is_claimed` is true, for properties that depend on the model's bounds.
    #[must_use]
    pub fn when(mut self, is_claimed: bool) -> Self {
        self.is_claimed &= is_claimed;
        self
    }

    /// Sets a function that describes a violation by the values in its state, as
    /// `Check::explains` does.
    #[must_use]
    pub fn explains(mut self, explain: fn(&M, &M::State) -> String) -> Self {
        self.explains = Some(explain);
        self
    }

    /// Sets a function that describes a violation from its whole path, as
    /// `Check::explains_path` does.
    #[must_use]
    pub fn explains_path(mut self, explain: PathExplainer<M>) -> Self {
        self.explains_path = Some(explain);
        self
    }

    /// Adds an assumption of the property, as `Check::assumes` does.
    #[must_use]
    pub fn assumes(mut self, assumption: Assumption<M>) -> Self {
        self.assumptions.push(assumption);
        self
    }

    /// Returns the assumptions, if this is the enabled property with that name.
    pub(super) fn assumptions_of(&self, property: &str) -> &[Assumption<M>] {
        if self.is_claimed && self.claim.name == property {
            &self.assumptions
        } else {
            &[]
        }
    }

    pub(super) fn cause(
        &self,
        model: &M,
        states: &[M::State],
        actions: &[M::Action],
    ) -> Option<String> {
        match self.explains_path.filter(|_| self.is_claimed) {
            Some(explain) => Some(explain(model, states, actions)),
            None => Some(self.explains.filter(|_| self.is_claimed)?(
                model,
                states.last()?,
            )),
        }
    }

    /// Returns the property's documentation, or `None` if `when` has disabled the property.
    pub(super) fn doc(&self) -> Option<Property> {
        self.is_claimed.then_some(Property {
            name: self.claim.name,
            id: self.id,
            statement: self.statement,
            witness: self.witness,
        })
    }
}

/// Returns the enabled properties without their documentation, for
/// [`Checkable::claims`](crate::model::Checkable::claims).
pub fn claims<M: Model>(properties: Vec<Stated<M>>) -> Vec<Claim<M>> {
    let claimed = properties.into_iter().filter(|stated| stated.is_claimed);
    claimed.map(|stated| stated.claim).collect()
}
