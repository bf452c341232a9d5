//! The list of the systems.

use concord_checker::registry::{Named, System};

/// Every system of this build, in the order of reports.
// Every crate that used a constant would compile the inline functions of the entries again.
pub static SYSTEMS: &[System] = &[
    #[cfg(feature = "counter")]
    concord_counter_models::entry::SYSTEM,
    #[cfg(feature = "stats")]
    concord_stats_models::entry::SYSTEM,
    #[cfg(feature = "broadcast")]
    concord_broadcast_models::entry::SYSTEM,
    #[cfg(feature = "causal")]
    concord_causal_models::entry::SYSTEM,
    #[cfg(feature = "pullsync")]
    concord_pullsync_models::entry::SYSTEM,
    #[cfg(feature = "catalog")]
    concord_catalog_models::entry::SYSTEM,
];

/// Returns the sampled model `SYSTEM/walks` of a built-in system, which `concord check` runs after its searches.
///
/// It is not among [`System::models`], because a caller may enumerate the states of those. `stats` has none.
pub fn walks(system: &System) -> Option<Named> {
    // A program's own system may have the name of a built-in one.
    SYSTEMS
        .iter()
        .find(|built_in| built_in.summary == system.summary)?;
    match system.name {
        #[cfg(feature = "broadcast")]
        "broadcast" => Some(concord_broadcast_models::entry::walks()),
        #[cfg(feature = "catalog")]
        "catalog" => Some(concord_catalog_models::entry::walks()),
        #[cfg(feature = "causal")]
        "causal" => Some(concord_causal_models::entry::walks()),
        #[cfg(feature = "counter")]
        "counter" => Some(concord_counter_models::entry::walks()),
        #[cfg(feature = "pullsync")]
        "pullsync" => Some(concord_pullsync_models::entry::walks()),
        _ => None,
    }
}
