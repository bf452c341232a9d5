//! The manual is true. The examples of `README.md` and `docs/use/` run as they stand, and print what the page
//! shows; what all pages name is there.

#![cfg(unix)]

mod examples;
mod names;
mod page;
mod session;
