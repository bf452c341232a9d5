//! Black-box tests of the counter.

mod actions;
mod cache;
mod keys;
mod live;
mod log;
mod mesh;
mod node_traces;
mod packed;
mod parts;
mod pieces;
mod pn_counters;
mod protocol;
mod ranges;
mod saved;
mod small;
mod steps;
mod traces;
mod weak_links;
