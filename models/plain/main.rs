//! Five plain stateright models of the cores that nodes run. They share no code, so that each file can be copied alone.

mod broadcast;
mod catalog;
mod causal;
mod counter;
mod pullsync;
