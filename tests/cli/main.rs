//! End-to-end tests of the `concord` command: as a process on the built-in systems, and as a function on toy models
//! that pass, fail, have uncaught variants, or never finish.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[cfg(target_os = "linux")]
mod browser;
mod check;
#[cfg(target_os = "linux")]
mod chromium;
mod distributed;
mod explore;
mod files;
#[cfg(unix)]
mod folders;
mod following;
mod foreign;
mod graph;
mod history;
#[cfg(all(unix, feature = "nodes", feature = "proofs"))]
mod hostile;
#[cfg(unix)]
mod junit;
mod logs;
mod memory;
mod names;
mod output;
mod oversized;
mod own;
mod parameters;
mod process;
#[cfg(feature = "proofs")]
mod prove;
mod references;
mod rerun;
mod resume;
mod saved;
mod schemas;
mod simulate;
mod soundness;
mod support;
mod symmetry;
mod timeline;
mod together;
mod toy;
mod validate;
mod verify;
