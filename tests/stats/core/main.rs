//! Black-box tests of the tweet statistics.

mod core;
mod defects;
mod notation;
mod references;
mod sentences;
mod small;
