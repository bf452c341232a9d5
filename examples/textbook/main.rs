//! Textbook CRDTs, proved for any number of replicas, operations and values.
//!
//! Run `cargo run -p concord-examples --example textbook -- prove`. Most designs are from Shapiro, Preguiça, Baquero and Zawirski, "A
//! comprehensive study of convergent and commutative replicated data types" (2011).

mod library;
#[cfg(test)]
mod tests;

fn main() -> std::process::ExitCode {
    concord::prove::command(library::proofs())
}
