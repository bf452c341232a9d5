//! Model bounds that can be set by name.

use std::fmt::Display;

use super::Checkable;

/// A model's bounds as reports list them: a map from each name to a number or a string.
pub type Bounds = serde_json::Map<String, serde_json::Value>;

/// Creates [`Bounds`] from pairs of a name and a number.
pub fn bounds<N: Into<serde_json::Value>>(
    numbers: impl IntoIterator<Item = (&'static str, N)>,
) -> Bounds {
    // `collect` would compile a sort for each caller.
    let mut bounds = Bounds::new();
    for (name, number) in numbers {
        bounds.insert(name.to_owned(), number.into());
    }
    bounds
}

/// A larger value of a bound, under which a search is repeated up to a number of states.
pub struct Deepening {
    pub bound: &'static str,
    pub to: u64,
    pub max_states: usize,
    /// The action kinds that the bound restricts. If none occurs, a larger bound changes nothing.
    pub kinds: Vec<&'static str>,
    /// Whether the search follows a spurious counterexample, instead of a pass.
    pub is_refinement: bool,
}

/// A setter for one bound of a model. It may reject a value with a reason.
pub struct Bound<'a>(Box<dyn FnOnce(u64) -> Result<(), String> + 'a>);

impl<'a> Bound<'a> {
    /// Creates a bound from a setter function.
    pub fn by(set: impl FnOnce(u64) -> Result<(), String> + 'a) -> Self {
        Bound(Box::new(set))
    }

    /// Creates a bound that sets a numeric field of the model.
    pub fn number<N: TryFrom<u64, Error: Display>>(slot: &'a mut N) -> Self {
        Bound::by(|number| {
            *slot = N::try_from(number).map_err(|error| error.to_string())?;
            Ok(())
        })
    }
}

/// Sets a model's bound by name, or returns the reason why it cannot be set.
pub fn set_bound<M: Checkable>(model: &mut M, name: &str, to: u64) -> Result<(), String> {
    set_by_name(model.changeable(), name, to)
}

pub(super) fn set_by_name(
    bounds: Vec<(&str, Bound<'_>)>,
    name: &str,
    to: u64,
) -> Result<(), String> {
    let names: Vec<_> = bounds.iter().map(|(name, _)| *name).collect();
    let bound = bounds.into_iter().find(|(known, _)| *known == name);
    match bound {
        Some((_, Bound(set))) => set(to).map_err(|why| {
            // Any setter may return the text of `TryFromIntError`, which speaks of Rust's types.
            let why = why
                .replace("number too large to fit in target type", "it is too large")
                .replace(
                    "number would be zero for non-zero type",
                    "it must be at least 1",
                );
            format!("{name}={to}: {why}")
        }),
        None if name == "nodes" && names.contains(&"replicas") => {
            Err("the number of nodes is the bound `replicas`".to_owned())
        }
        None if names.is_empty() => Err(format!(
            "it has no parameter `{name}`; declare one with `Check::parameter`"
        )),
        None => Err(format!(
            "`{name}` is not a changeable bound; expected one of: {}",
            names.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU64;

    use super::*;

    fn refusal<N: TryFrom<u64, Error: Display>>(mut slot: N, to: u64) -> String {
        set_by_name(vec![("size", Bound::number(&mut slot))], "size", to).unwrap_err()
    }

    #[test]
    fn a_number_outside_its_type_is_refused_with_the_limit_that_it_passes() {
        assert_eq!(refusal(NonZeroU64::MIN, 0), "size=0: it must be at least 1");
        assert_eq!(refusal(0_u8, 256), "size=256: it is too large");
    }
}
