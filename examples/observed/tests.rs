//! Validates the logs that `register.py` writes with and without its bug.

use concord::Check;
use concord::conformance::{Log, Mapping};

#[test]
fn buggy_log_is_refused_at_the_faulty_line() -> Result<(), Box<dyn std::error::Error>> {
    let mapping = Mapping::open("observed/mapping.toml")?;
    let judged = |run| {
        let files = (0..3).map(|node| format!("observed/{run}/{node}.jsonl"));
        Check::new(super::Register).observed_by(Log::files(files).mapped(mapping.clone()))
    };
    judged("sound")?.assert_conforms();
    let refusal = judged("buggy")?.refusal.ok_or("the bug escapes")?;
    assert_eq!(refusal.place.to_string(), "observed/buggy/1.jsonl, line 8");
    Ok(())
}
