//! The `concord` command as its users meet it: as a process over the systems that ship, and as a
//! function over toys that hold, are violated, escape, or never end.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[cfg(target_os = "linux")]
mod browser;
mod check;
#[cfg(target_os = "linux")]
mod chromium;
mod distributed;
mod explore;
mod files;
mod following;
mod foreign;
mod graph;
mod history;
mod logs;
mod names;
mod output;
mod own;
mod parameters;
mod process;
mod report;
mod rerun;
mod resume;
mod saved;
mod schemas;
mod simulate;
mod soundness;
mod support;
mod symmetry;
mod together;
mod toy;
mod validate;
