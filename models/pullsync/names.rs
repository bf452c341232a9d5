//! The names of chunks and IDs, which are the same in steps, labels, views and headlines.

use std::borrow::Borrow;

use concord_model_harness::violation::joined;

/// Lists chunks by their addresses, as in `#1-#4, #7`.
pub(crate) fn chunks(addresses: impl IntoIterator<Item: Borrow<u8>>) -> String {
    let addresses = addresses.into_iter().map(|it| u64::from(*it.borrow()));
    listed("#", &Vec::from_iter(addresses))
}

/// Lists the IDs of a bin, as in `1-4, 7`.
pub(crate) fn ids(ids: impl IntoIterator<Item: Borrow<u64>>) -> String {
    listed("", &Vec::from_iter(ids.into_iter().map(|id| *id.borrow())))
}

fn listed(prefix: &str, numbers: &[u64]) -> String {
    let runs = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let runs = runs.map(|run| match run {
        [first, _, _, .., last] => format!("{prefix}{first}-{prefix}{last}"),
        _ => joined(run.iter().map(|number| format!("{prefix}{number}")), ", "),
    });
    joined(runs, ", ")
}
