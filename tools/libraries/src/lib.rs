//! The glue of the surveyed CRDT libraries, which the example shares with the survey.

#[cfg(feature = "crdt")]
pub mod glue;
