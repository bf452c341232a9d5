//! Serves a model in stateright's Explorer.

use std::net::SocketAddr;
use std::{panic, process};

use stateright::Model as _;

use crate::bounded::Bounded;
use crate::report::Plain;

/// The exit code of a Rust program whose main thread has panicked.
const PANICKED: i32 = 101;

/// Runs the Explorer until the process ends. A panic on any thread ends the process.
pub(crate) fn serve<M: Plain>(model: &M, address: SocketAddr) {
    // If the search's thread unwinds, stateright calls the search done, and the page says that every invariant holds.
    // A hook runs before the unwinding.
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print(panic);
        process::exit(PANICKED);
    }));
    Bounded::new(model).checker().serve(address);
}
