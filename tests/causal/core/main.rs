//! Black-box tests of causal.

mod buffer;
mod codec;
mod crash;
mod defects;
mod delivery;
mod driver;
mod framed;
mod fuzz;
mod history;
mod identity;
mod local;
mod node;
mod orset;
mod recovery;
mod replica;
mod shell;
mod take_over;
mod together;
mod traces;
mod workload;

// Shared with the models, and included by path so that these tests do not build `concord-models`.
#[path = "../../../models/causal/oracle.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod oracle;
#[path = "../../../models/shared/rounds.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod rounds;

/// Stands for the checker in `rounds`. Without it, an endless loop is an ordinary panic.
const ENDLESS: &str = "";
