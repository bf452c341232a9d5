//! Tests the durable catalog's orders of errors, costs and documented hazards. The model `catalog/sequences` compares
//! its other behavior with a reference.

mod deltas;
mod growth;
mod hazards;
mod reads;
mod reloads;
mod saves;
mod split_reads;
mod splits;
mod syncs;
mod watched;
mod world;
