//! The seeded bugs of the log, which model variants enable.

concord_base::choices! {
    /// A seeded bug in the log. The variants of the model `counter/log` describe each one.
    #[non_exhaustive]
    Defect {
        NoSync,
        NoChecksum,
        NoMark,
        ReusedDuringFold,
        MovedWithoutSync,
        TruncatedWithoutSync,
        OneAnchor,
        AnchorsLeftDifferent,
        UnsyncedNotFlagged,
        GapIgnored,
    }
}
