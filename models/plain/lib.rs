//! Five plain stateright models of the cores that nodes run. They share no code, so that each file can be copied alone.

pub mod broadcast;
pub mod catalog;
pub mod causal;
pub mod counter;
pub mod pullsync;
