//! Seeded bugs, which the variants of the models enable.

use serde::Serialize;

/// A seeded bug. The variants in `models/counter/transfer` describe each one.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Defect {
    StateOverwrites,
    LateBlockOverwrites,
    DigestOfKeys,
    OverflowDropped,
    ChangesDuringPassDropped,
    NoRelay,
    CompleteDuringPass,
    CompleteByNeighbors,
    ResumeUnproved,
    ResumeAfterClose,
    ResumeFromZero,
    HeadBelowParents,
    HeadsBeforeExportEnds,
    ExportRepeatsBlocks,
    NoExportForHoles,
    RepairStopsAtHole,
    NothingWithheld,
    WithheldForgotten,
}
