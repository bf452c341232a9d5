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
mod identity;
mod incarnations;
mod local;
mod node;
mod orset;
mod recovery;
mod replica;
mod saved;
mod shell;
mod take_over;
mod tls;
mod together;
mod traces;
