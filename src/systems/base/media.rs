//! Classifies the errors of a disk, for the stores of all systems.

use std::io;

/// Returns whether a read failed because data is lost: the file is too short, or the disk cannot read a sector.
pub fn is_media_error(error: &io::Error) -> bool {
    const EIO: i32 = 5;
    error.kind() == io::ErrorKind::UnexpectedEof
        || (cfg!(unix) && error.raw_os_error() == Some(EIO))
}
