//! Black-box tests of causal.

mod cluster;
mod codec;
mod crash;
mod defects;
mod delivery;
mod driver;
mod files;
mod framed;
mod fuzz;
mod history;
mod incarnations;
mod local;
mod node;
mod orset;
mod shell;
mod tls;
mod together;
mod traces;
