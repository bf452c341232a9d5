//! Seeded bugs: the defects of spec 9, implemented on real bytes and kept apart from the correct steps.

mod disk;
mod scan;
mod send;
mod wire;

pub(super) use disk::{
    note_kept, purge_in_place, read_clock_file, sent, tear_clock_file, truncate_in_place,
};
pub(crate) use disk::{save_clock_file, write};
pub(crate) use scan::{Obstacles, classify_duplicate};
pub(super) use scan::{deliver_effect_first, dies_of_opaque, found, index_again, may_stray};
pub(super) use send::{commit, hold_back, is_above_wrapped, wrap_clock};
pub(super) use wire::{admit, has_wrapped, transfer};
