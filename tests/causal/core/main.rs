//! Black-box tests of causal.

mod buffer;
mod clock;
mod codec;
mod defects;
mod framed;
mod fuzz;
mod identity;
mod record;
mod replica;
mod saved;
mod shell;
mod together;
mod traces;
mod writes;
