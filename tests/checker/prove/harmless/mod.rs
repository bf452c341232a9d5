//! Tests that generated code and the guards against false proofs accept harmless modules.

#![allow(dead_code, reason = "most of this code only has to compile")]

mod accessors;
mod flags;
mod imports;
mod lints;
mod queries;
