//! The seeded bugs of state transfer, which model variants enable.

concord_base::choices! {
    /// A seeded bug in state transfer. The variants in `models/definitions/counter/node` describe each one.
    #[non_exhaustive]
    Defect {
        StateOverwrites,
        DigestOfKeys,
        OverflowDropped,
        ChangesDuringPassDropped,
        NoRelay,
        CompleteDuringPass,
        CompleteByNeighbors,
        ResumeUnproved,
        ResumeAfterClose,
        ResumeFromZero,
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
        /// The replica stores and relays the entries of actions without knowing them, as release 0.1.4 does.
        ActionsOnlyRelayed,
    }
}
