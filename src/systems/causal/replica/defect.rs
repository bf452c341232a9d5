//! The seeded bugs of the replica.

concord_base::choices! {
    /// A seeded bug, which [`Replica::with_defect`](super::Replica::with_defect) enables.
    #[non_exhaustive]
    Defect {
        /// A replica sends only its own messages, so those of a dead member never spread.
        NoRelay,
        /// Recovery takes the first invalid entry of a journal for its torn tail, and drops all later ones.
        DamageAsTornTail,
        /// A received message waits only for the earlier messages of its sender, so an effect can overtake its cause.
        FifoDelivery,
    }
}
