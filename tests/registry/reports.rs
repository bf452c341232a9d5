//! Renders `reports/state-space.json` and `reports/faults.md` from the searches that the other tests need anyway.

mod faults;
mod state_space;

use std::path::Path;
use std::{env, fs};

/// Fails unless the file `name` in `reports/` has this text. With `INSTA_UPDATE=always`, writes the file instead, as other
/// tests write their snapshots.
pub(crate) fn assert_up_to_date(name: &str, text: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("reports");
    let file = folder.join(name);
    if env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "always") {
        fs::write(file, text).expect("the report is writable");
        return;
    }
    let stored = fs::read_to_string(file).expect("the report is readable");
    // A checkout may have changed the line ends.
    assert!(
        stored.lines().eq(text.lines()),
        "reports/{name} is out of date; write it with INSTA_UPDATE=always, and review its diff"
    );
}

#[test]
#[ignore = "long"]
fn stored_reports_are_up_to_date_at_full_size() {
    let is_full_size = common::sized(false, true);
    assert!(is_full_size, "only CONCORD_FULL=1 searches every model");
    assert_up_to_date("state-space.json", &state_space::render());
    assert_up_to_date("faults.md", &faults::render());
}
