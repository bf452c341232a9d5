//! Tests the manual. The examples in `README.md`, `docs/use/` and the pages on protocols, formats, upgrades and limits
//! run verbatim and print the output shown, and their links resolve.

#![cfg(unix)]

mod examples;
mod links;
mod page;
mod session;
