//! Tests the manual. The examples in `README.md`, `docs/use/` and the pages on protocols, formats, upgrades and limits
//! run verbatim and print the output shown, and everything that the pages refer to exists.

#![cfg(unix)]

mod examples;
mod names;
mod page;
mod session;
