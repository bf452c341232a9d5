//! The seeded bugs of state transfer, which model variants enable.

concord_base::choices! {
    /// A seeded bug in state transfer. The variants in `models/definitions/counter/node` describe each one.
    #[non_exhaustive]
    Defect {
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
        ReadsDuringRepair,
        RebuildResumes,
        EarlierLossForgotten,
        RepairByNeighbors,
        SilentDuringRepair,
        SummaryOmitsCommits,
        CompleteBeforeLastPart,
        EvictedTotalForgotten,
        MergeBeforePublication,
        SweepEndsEarly,
        StaleDigests,
        SourcesIgnored,
        LostSourceIgnored,
        EvictedVersionsForgotten,
        VersionsForgottenAtStart,
    }
}
