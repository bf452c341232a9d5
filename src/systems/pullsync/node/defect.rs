//! The seeded bugs of the node that [`Strategies`](crate::Strategies) cannot select.

concord_base::choices! {
    /// A seeded bug, which [`Node::with_defect`](super::Node::with_defect) enables.
    #[non_exhaustive]
    Defect {
        /// A worker retries a page with a bad record as a whole, and never gets past it.
        BadPageRetried,
    }
}
