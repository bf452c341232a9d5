//! Bounds that are changed by their name.

use std::fmt::Display;

use crate::checker::Checkable;

/// Sets one bound of a model to a number, or says why it cannot be that.
pub struct Bound<'a>(Box<dyn FnOnce(u64) -> Result<(), String> + 'a>);

impl<'a> Bound<'a> {
    /// A bound that is set by a function.
    pub fn by(set: impl FnOnce(u64) -> Result<(), String> + 'a) -> Self {
        Bound(Box::new(set))
    }

    /// A bound that is a number of the model.
    pub fn number<N: TryFrom<u64, Error: Display>>(slot: &'a mut N) -> Self {
        Bound::by(|number| {
            *slot = N::try_from(number).map_err(|error| error.to_string())?;
            Ok(())
        })
    }
}

/// Sets a bound of a model, or says why that cannot be.
pub fn set_bound<M: Checkable>(model: &mut M, name: &str, to: u64) -> Result<(), String> {
    let bounds = model.changeable();
    let names: Vec<_> = bounds.iter().map(|(name, _)| *name).collect();
    let bound = bounds.into_iter().find(|(known, _)| *known == name);
    match bound {
        Some((_, Bound(set))) => set(to).map_err(|why| format!("{name}={to}: {why}")),
        None if names.is_empty() => Err(format!("no bound can be changed, {name} neither")),
        None => Err(format!(
            "`{name}` is no bound that can be changed; these are: {}",
            names.join(", ")
        )),
    }
}
