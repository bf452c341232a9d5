//! The seeded bugs of state transfer, which model variants enable.

use serde::Serialize;

/// A seeded bug in state transfer. The variants in `models/counter/node` describe each one.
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
