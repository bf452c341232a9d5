//! Seeded bugs: the defects of spec 9, implemented on real bytes and kept apart from the correct steps.

mod disk;
mod scan;
mod send;
mod wire;

pub(super) use disk::{
    note_kept, purge_in_place, read_clock_file, sent, tear_clock_file, truncate_in_place,
};
pub(crate) use disk::{save_clock_file, write};
pub(crate) use scan::{Obstacles, Volatile};
pub(super) use scan::{
    deliver_effect_first, dies_of_opaque, found, index_again, may_stray, push_to_receiver,
};
pub(super) use send::{
    commit, confirm_on_write, hold_back, is_above_wrapped, record, stamp_all,
    stamped_and_confirmed, stamped_line, unstamped, wrap_clock,
};
pub(super) use wire::{admit, has_wrapped, transfer};
