//! Causal nodes with their files and connections.

mod files;
mod incarnations;
mod replica;
mod tls;
mod together;

#[path = "../../systems/causal/driver.rs"]
#[allow(dead_code, reason = "the tests use only a part")]
mod driver;
#[path = "../../systems/causal/members.rs"]
#[allow(dead_code, reason = "the tests use only a part")]
mod members;
