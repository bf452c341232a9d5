//! The catalog's settings.

use serde::Serialize;

/// The settings of a catalog and its nodes. Use [`Settings::strict`] in production.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Settings {
    /// The feature level: the base catalog, or the catalog with deltas and history.
    pub level: Level,
    /// How strictly a save validates the route table.
    pub admission: Admission,
}

/// The catalog's feature level: the base catalog, or the catalog with deltas and history.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Level {
    /// The base catalog (spec sections 2 to 12).
    One,
    /// The catalog with a delta log, a history of recent tables and ownership checks on commit (spec section 13).
    Two,
}

/// How strictly a save validates the route table (spec 6).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Admission {
    /// Saves reject overlapping routes and the reuse of old route ids.
    Strict,
    /// Saves accept overlapping routes and reused route ids, as upstream does.
    Permissive,
}

impl Settings {
    /// Returns the settings of this level with strict admission.
    pub const fn strict(level: Level) -> Self {
        let admission = Admission::Strict;
        Self::correct(level, admission)
    }

    /// Returns the settings of this level and admission.
    pub const fn correct(level: Level, admission: Admission) -> Self {
        Self { level, admission }
    }
}
