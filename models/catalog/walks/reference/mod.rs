//! The specification as plain sequential code. It uses the core's data types, but none of its logic, and has no
//! summary, index or decoder.

pub(super) mod catalog;
pub(super) mod engine;
pub(super) mod records;
pub(super) mod store;
pub(super) mod task;

use std::collections::BTreeSet;

use concord_catalog::Route;

use crate::oracle::route_flaw;

/// An error code of the specification (15.8).
pub(super) type Code = &'static str;
pub(super) type Outcome<T = ()> = Result<T, Code>;

fn ensure(condition: bool, code: Code) -> Outcome {
    if condition { Ok(()) } else { Err(code) }
}

fn validate(routes: &[Route], duplicate: Code) -> Outcome {
    let mut ids = BTreeSet::new();
    for route in routes {
        route_flaw(route).map_or(Ok(()), Err)?;
        ensure(ids.insert(route.id), duplicate)?;
    }
    Ok(())
}
