//! The files that earlier releases wrote. Never record them again.
//!
//! `counter`, `causal` and `pullsync` have a folder for each storage format. Its `expected.json` has the values that the
//! release itself read back. `plain` has the plain types and their messages, which [`crate::formats::load_saved`] reads.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use flate2::read::GzDecoder;

/// The folder of all saved files.
pub const SAVED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cli/saved");

/// Copies the contents of a saved folder, such as `counter/format2`, into `to`, and decompresses its `.gz` files.
pub fn unpack(folder: &str, to: &Path) {
    copy(&Path::new(SAVED).join(folder), to).expect("the saved files can be copied");
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let from = entry.path();
        let to = to.join(entry.file_name());
        if from.is_dir() {
            copy(&from, &to)?;
        } else if from.extension() == Some("gz".as_ref()) {
            let mut packed = GzDecoder::new(File::open(&from)?);
            io::copy(&mut packed, &mut File::create(to.with_extension(""))?)?;
        } else {
            // `fs::copy` would keep the permissions of a read-only checkout.
            fs::write(to, fs::read(from)?)?;
        }
    }
    Ok(())
}
