//! Compares a stored report with the one that this build produces.

use serde_json::Value;

/// Describes the first difference, or returns `None` if the reports match.
pub(super) fn first(kept: Option<&str>, built: &str) -> Option<String> {
    let Some(kept) = kept else {
        return Some("is missing".to_owned());
    };
    // A checkout may have changed the line ends.
    if kept.lines().eq(built.lines()) {
        return None;
    }
    let values = (serde_json::from_str(kept), serde_json::from_str(built));
    if let (Ok(kept), Ok(built)) = values
        && let Some(difference) = values_differ("", &kept, &built)
    {
        return Some(difference);
    }
    Some(lines_differ(kept, built))
}

fn values_differ(path: &str, kept: &Value, built: &Value) -> Option<String> {
    if let (Value::Object(kept), Value::Object(built)) = (kept, built) {
        let mut keys: Vec<_> = kept.keys().chain(built.keys()).collect();
        keys.sort();
        keys.dedup();
        return keys.into_iter().find_map(|key| {
            let path = format!("{path}[{key}]");
            match (kept.get(key), built.get(key)) {
                (Some(kept), Some(built)) => values_differ(&path, kept, built),
                (Some(_), None) => Some(format!(
                    "{path} is in the stored report, but not in this build's"
                )),
                (None, _) => Some(format!(
                    "{path} is in this build's report, but not in the stored one"
                )),
            }
        });
    }
    (kept != built).then(|| format!("{path} is stored as {kept}, this build gives {built}"))
}

fn lines_differ(kept: &str, built: &str) -> String {
    let (mut kept, mut built) = (kept.lines(), built.lines());
    for number in 1.. {
        let what = match (kept.next(), built.next()) {
            (Some(kept), Some(built)) if kept == built => continue,
            (Some(kept), Some(built)) => format!("`{kept}` is stored, this build gives `{built}`"),
            (Some(kept), None) => format!("`{kept}` is stored, this build ends before it"),
            (None, Some(built)) => {
                format!("the stored file ends, this build continues with: `{built}`")
            }
            (None, None) => break,
        };
        return format!("line {number}: {what}");
    }
    "the line ends differ".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_difference_names_its_path() {
        let kept = r#"{"models":{"counter/a":{"states":12}}}"#;
        let built = r#"{"models":{"counter/a":{"states":13}}}"#;
        let expected = "[models][counter/a][states] is stored as 12, this build gives 13";
        assert_eq!(first(Some(kept), built).as_deref(), Some(expected));
    }

    #[test]
    fn text_difference_names_its_line() {
        let expected = "line 2: `b` is stored, this build gives `c`";
        assert_eq!(first(Some("a\nb\n"), "a\nc\n").as_deref(), Some(expected));
    }

    #[test]
    fn crlf_line_endings_are_ignored() {
        assert_eq!(first(Some("a\r\nb\r\n"), "a\nb\n"), None);
        assert_eq!(first(None, "a\n").as_deref(), Some("is missing"));
    }
}
