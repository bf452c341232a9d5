//! Tests unknown names in every command that takes a name.

use crate::support::toys;

#[test]
fn unknown_name_exits_2_with_suggestions() {
    for (arguments, nearest) in [
        ("check tnak", "`tank`"),
        ("check tank tank/gaurded", "`tank/guarded`"),
        ("check tank/guarded@no_gard", "`tank/guarded@no_guard`"),
        ("graph no_gaurd", "`tank/guarded@no_guard`"),
        ("explore tank/guardedd", "`tank/guarded`"),
        ("replay tankk x.jsonl", "`tank`"),
    ] {
        let ran = toys(arguments);
        assert_eq!(ran.code, 2, "{arguments}: {ran:?}");
        assert!(ran.errors.contains(nearest), "{arguments}: {ran:?}");
        assert!(ran.output.is_empty(), "{arguments}: {ran:?}");
    }
}

#[test]
fn system_without_models_gets_a_specific_error() {
    let ran = toys("graph bare");
    assert_eq!(ran.code, 2);
    assert!(ran.errors.contains("`bare` has no models"), "{ran:?}");
}
