//! The replica that nodes run (spec 6.9), with its directory and with the checker.

mod damage;
mod files;
mod histories;

use super::group::{NAMES, create, exchange, start};
