//! Prints the names of all proofs or, for one name, whether the solver proves it and what its whole run finds.
//!
//! `--proofs` builds this file as an example of `concord-proofs` in the copy of the workspace.

extern crate self as concord;

#[path = "../../../examples/textbook/library/mod.rs"]
mod library;

pub use concord_prove as prove;
use concord_counter_proofs::mutant;

fn main() {
    let mut proofs = library::proofs()
        .into_iter()
        .chain(concord_proofs::proofs());
    let Some(name) = std::env::args().nth(1) else {
        return proofs.for_each(|proof| println!("{}", proof.name()));
    };
    let proof = proofs
        .find(|proof| proof.name() == name)
        .expect("a listed name");
    let is_inductive = proof.is_inductive();
    println!("{}", if is_inductive { "inductive" } else { "open" });
    // A proof gets a larger search for a contradiction.
    let report = proof.effort(if is_inductive { 5 } else { 1 }).run();
    match report.error() {
        Some(why) => println!("error: {why}"),
        None => println!("{}", report.details().verdict),
    }
    report
        .warnings()
        .iter()
        .for_each(|warning| println!("warning: {warning}"));
}
