//! Passes the compiler's version to the program, because instruction counts depend on it.

use std::env;
use std::process::Command;

fn main() {
    let rustc = env::var_os("RUSTC").expect("Cargo says which one it uses");
    let output = Command::new(rustc).arg("--version").output();
    let version = output.expect("it has just compiled this").stdout;
    println!(
        "cargo::rustc-env=RUSTC_VERSION={}",
        String::from_utf8_lossy(&version).trim()
    );
    println!("cargo::rerun-if-changed=build.rs");
}
