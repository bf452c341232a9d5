//! Decides whether a log is refused only because a bound of the model is too small, by searching with larger values.
//!
//! A model's code reads its bounds, so the search cannot ignore them as it can ignore `within_boundary`. Each bound is
//! raised by one, doubled, and set to the numbers in the refused line. Then all bounds are raised together.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use concord_search::limits::Stop;
use serde_json::Value;

use super::event::Constraint;
use super::search::{Goal, Search};
use super::{Conformance, Log, LogError, Specification, Validated};

/// The largest number in a log line that is tried as a bound's value. Larger ones are usually timestamps or ids.
const MAX_SIZE: u64 = 1 << 16;
/// The maximum number of values that are tried for one bound, in addition to its value plus 1.
const MAX_TRIES: usize = 8;
/// A search with guessed bounds may expand twice as many states as the original search, plus this number.
const EXTRA_VISITS: usize = 200;
/// A bound is not raised further once the model has more initial states than this, or more actions in the first one.
const MAX_CHOICES: usize = 10_000;
/// A bound is not raised further once the `Debug` text of an initial state is longer than this, in bytes.
const MAX_TEXT: usize = 1 << 20;

/// A bound's name and value.
pub(super) type Bound = (String, u64);

/// Returns the numbers that a line mentions: its integers, the digits within its texts, and the lengths of its lists.
pub(super) fn sizes(line: &Constraint) -> BTreeSet<u64> {
    fn numbers(text: &str) -> impl Iterator<Item = u64> {
        let digits = text.split(|character: char| !character.is_ascii_digit());
        digits.filter_map(|digits| digits.parse().ok())
    }
    let mut sizes = BTreeSet::from_iter(line.kinds.iter().flat_map(|kind| numbers(kind)));
    let parts = [&line.args, &line.before, &line.after, &line.fields];
    let mut pending = Vec::from_iter(parts.into_iter().flatten());
    while let Some(value) = pending.pop() {
        match value {
            Value::Number(number) => sizes.extend(number.as_f64().map(|it| it.abs() as u64)),
            Value::String(text) => sizes.extend(numbers(text)),
            Value::Array(elements) => {
                sizes.insert(elements.len() as u64);
                pending.extend(elements);
            }
            Value::Object(fields) => {
                sizes.extend(fields.keys().flat_map(|key| numbers(key)));
                pending.extend(fields.values());
            }
            Value::Null | Value::Bool(_) => {}
        }
    }
    sizes.retain(|size| *size <= MAX_SIZE);
    sizes
}

impl Specification {
    /// Validates a log as [`Specification::validate`] does, and tries larger values of the model's
    /// parameters (`Check::parameter`) before it refuses. The parameters are restored afterwards.
    ///
    /// A parameter is raised only while the model has at most 10,000 initial states, and at most 10,000 actions in the
    /// first of them. Numbers above 65,536 in the refused line are not tried. Each attempt after the first is limited
    /// to about twice the work of the refusal.
    ///
    /// # Errors
    ///
    /// As [`Specification::validate`].
    pub fn validate_raising(&mut self, log: &Log) -> Result<Validated, LogError> {
        let mut validated = self.validate(log)?;
        let mut is_changed = false;
        validated.reconsider(log, |bounds| {
            is_changed = true;
            self.configure(bounds)?;
            let model = Self::of(Arc::clone(&self.model.model), &self.name, None);
            Some(model.limits(self.limits.clone()))
        });
        if is_changed {
            self.configure(&[]);
        }
        Ok(validated)
    }

    /// Changes bounds of the original model. Returns `None` if the model is shared or rejects them.
    fn configure(&mut self, bounds: &[Bound]) -> Option<()> {
        let mut settings = self.settings.clone();
        settings.bounds.extend_from_slice(bounds);
        self.model.configure(&settings)
    }

    /// Returns the model's numeric bounds that the search can exceed only by reconfiguring the model.
    pub(super) fn fixed_bounds(&self) -> Vec<Bound> {
        let declared = self.model.model.declared();
        let bounds = self.model.schema().bounds.iter();
        bounds
            .filter(|(name, _)| !declared.is_some_and(|model| model.lifts(name)))
            .filter_map(|(name, value)| Some((name.clone(), value.as_u64()?)))
            .collect()
    }

    /// Returns whether the model is small enough to raise a bound further. No limit can interrupt a model's own code.
    fn is_small(&self) -> bool {
        let initial = self.model.initial();
        initial.len() <= MAX_CHOICES
            && initial.first().is_some_and(|state| {
                self.model.listed(state).len() <= MAX_CHOICES
                    && format!("{state:?}").len() <= MAX_TEXT
            })
    }

    /// Returns whether this model explains more lines of the log than the model that produced `refused`.
    fn passes(&self, log: &Log, refused: &Validated) -> Result<bool, Stop> {
        let mut result = Ok(false);
        let searched = self.for_each_partition(log, |partition, clock| {
            if partition.key != refused.key.as_deref() {
                return Ok(true);
            }
            let search = Search::run(self, partition, clock, Goal::Beyond(refused.depth))?;
            result = match search.stop {
                Some(stop) if stop != Stop::States && !search.is_beyond() => Err(stop),
                _ => Ok(search.is_beyond()),
            };
            Ok(false)
        });
        searched.ok().and_then(|(_, stop)| stop).map_or(result, Err)
    }
}

/// The searches that retry a refused log with larger bounds.
struct Trials<'a> {
    log: &'a Log,
    refused: &'a Validated,
    raise: &'a mut dyn FnMut(&[Bound]) -> Option<Specification>,
}

impl Trials<'_> {
    /// Returns the bounds that are too small, each with a value at which the model explains more lines. The result is
    /// empty if no such bound was found.
    fn exhausted(&mut self) -> Result<Vec<Bound>, Stop> {
        let (mut next, mut largest) = (Vec::new(), Vec::new());
        for (name, value) in &self.refused.bounds {
            let bound = (name.clone(), value.saturating_add(1));
            match self.passes(std::slice::from_ref(&bound), false)? {
                Some(true) => return Ok(vec![bound]),
                Some(false) => next.push(bound),
                None => {}
            }
        }
        for (name, first) in &next {
            let sizes = self.refused.sizes.iter().flat_map(|size| [*size, size + 1]);
            let targets = BTreeSet::from_iter(sizes.chain([first.saturating_mul(2)]));
            let mut bound = [(name.clone(), *first)];
            let targets = targets.into_iter().filter(|target| target > first);
            for target in targets.take(MAX_TRIES) {
                let raised = [(name.clone(), target)];
                if !self.can_raise(bound.to_vec(), &raised) {
                    break;
                }
                bound = raised;
                if self.passes(&bound, true)? == Some(true) {
                    return Ok(bound.into());
                }
            }
            largest.extend(bound);
        }
        for mut all in [next, largest].into_iter().filter(|all| all.len() > 1) {
            let mut original = self.refused.bounds.clone();
            original.retain(|(name, _)| all.iter().any(|bound| bound.0 == *name));
            if self.can_raise(original, &all) && self.passes(&all, true)? == Some(true) {
                for index in (0..all.len()).rev() {
                    let bound = all.remove(index);
                    if self.passes(&all, true)? != Some(true) {
                        all.insert(index, bound);
                    }
                }
                return Ok(all);
            }
        }
        Ok(Vec::new())
    }

    /// Returns whether the model stays small while `bounds` are raised together to `targets`, by 50 % at a time.
    fn can_raise(&mut self, mut bounds: Vec<Bound>, targets: &[Bound]) -> bool {
        while bounds != targets {
            for ((_, value), (_, target)) in bounds.iter_mut().zip(targets) {
                *value = value.saturating_add((*value / 2).max(1)).min(*target);
            }
            if self.with_model(&bounds, |model| model.is_small()) != Some(true) {
                return false;
            }
        }
        true
    }

    /// Returns whether the model explains more lines with these bounds, or `None` if it rejects them. A guess is
    /// limited to about twice the work of the original search, because larger bounds multiply the orders of hidden
    /// steps.
    fn passes(&mut self, bounds: &[Bound], is_guess: bool) -> Result<Option<bool>, Stop> {
        let (log, refused) = (self.log, self.refused);
        let passes = self.with_model(bounds, |mut model| {
            if is_guess {
                model.max_visits = 2 * refused.visits + EXTRA_VISITS;
            }
            model.passes(log, refused)
        });
        passes.transpose()
    }

    fn with_model<T>(
        &mut self,
        bounds: &[Bound],
        run: impl FnOnce(Specification) -> T,
    ) -> Option<T> {
        // A model may panic under a bound that the user did not request.
        catch_unwind(AssertUnwindSafe(|| (self.raise)(bounds).map(run))).ok()?
    }
}

impl Validated {
    /// Makes a refusal inconclusive if the model explains more lines with larger bounds. `raise` returns the model with
    /// the given bounds changed, if it accepts them.
    pub fn reconsider(
        &mut self,
        log: &Log,
        mut raise: impl FnMut(&[(String, u64)]) -> Option<Specification>,
    ) {
        if self.verdict != Conformance::Refused {
            return;
        }
        let mut trials = Trials {
            log,
            refused: self,
            raise: &mut raise,
        };
        match trials.exhausted() {
            Ok(bounds) if bounds.is_empty() => return,
            Ok(bounds) => {
                self.bound = Some(Vec::from_iter(bounds.iter().map(|it| &*it.0)).join(", "));
                self.sufficient = bounds;
            }
            Err(stop) => self.stop = Some(stop),
        }
        self.verdict = Conformance::Inconclusive;
    }
}
