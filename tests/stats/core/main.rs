//! Black-box tests of the tweet statistics.

mod defects;
mod forms;
mod notation;
mod references;
mod remedies;
mod renaming;
mod rig;
mod sentences;
mod small;
