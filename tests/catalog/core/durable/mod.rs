//! Tests the durable catalog: reads, saves, splits, deltas, bootstrap and syncs, alone and when interrupted.

mod bootstrap;
mod crashes;
mod defects;
mod deltas;
mod draws;
mod events;
mod failures;
mod growth;
mod hazards;
mod reads;
mod reloads;
mod renaming;
mod saves;
mod split_reads;
mod splits;
mod syncs;
mod watched;
mod world;
