//! The page of `concord report --html` and `concord explore`, in a browser.

use concord::models::SYSTEMS;

use crate::chromium::Page;
use crate::explore::serve;
use crate::support::toys;
use crate::toy;

const CURRENT: &str = ".view.shown .steps li.current";

#[test]
fn a_violation_is_stepped_through_without_a_network() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("page.html");
    let ran = toys(&format!("report --html {} odd tank", file.display()));
    assert_eq!(ran.code, 0, "{ran:?}");
    let Some(mut page) = Page::open() else {
        return;
    };
    page.go(&format!("file://{}", file.display()), true);
    assert_eq!(page.text(".view.shown h2"), "tank/guarded");
    assert!(page.text(".view.shown").contains("✓ holds"));

    // Text of a model is text, whatever it says.
    page.click("nav a[href*=odd]");
    page.wait("document.querySelector('.view.shown h2').textContent === 'odd/tank'");
    page.click("nav a[href*=no_guard][href*=odd]");
    page.wait(
        "document.querySelector('.view.shown h2').textContent.startsWith('odd/tank@no_guard')",
    );
    let step = page.text(CURRENT);
    assert!(
        step.contains(r#"<script>document.title = "run"</script>\u{1b}[31m"#),
        "{step}"
    );
    assert_eq!(page.value("document.title"), "concord: 2 models");

    // The last step is the one that violates; keys, buttons and the diagram lead to others.
    let number = format!("Number(document.querySelector({CURRENT:?}).dataset.step)");
    assert_eq!(page.value(&number), 4);
    assert!(page.text(CURRENT).contains("violates never_overflows"));
    page.press("ArrowLeft");
    assert_eq!(page.value(&number), 3);
    page.click(".view.shown [data-go='-1']");
    assert_eq!(page.value(&number), 2);
    page.click(".view.shown .sequence .row[data-step='4'] rect");
    assert_eq!(page.value(&number), 4);
    page.click(".view.shown li[data-step='1'] button");
    assert_eq!(page.value(&number), 1);
    assert!(
        page.text(CURRENT).contains("[0, 0] → [1, 0]"),
        "{}",
        page.text(CURRENT)
    );
}

#[test]
fn steps_are_taken_by_hand_from_any_state() {
    let url = serve(toy::SYSTEMS, "tank/guarded@no_guard");
    let Some(mut page) = Page::open() else {
        return;
    };
    page.go(&url, false);
    // Once the model is checked, the violation of the variant that was asked for is shown.
    page.wait("document.querySelector('.view.shown h2')?.textContent.includes('never_overflows')");
    page.press("ArrowLeft");
    page.click(".view.shown [data-walk]");
    page.wait("document.querySelectorAll('#by-hand .steps ol > li').length === 3");
    assert!(!page.text("#by-hand").contains("violates"));
    page.click("#by-hand .enabled li:nth-child(2) button");
    page.wait("document.querySelectorAll('#by-hand .steps ol > li').length === 4");
    assert!(
        page.text("#by-hand")
            .contains("this state violates never_overflows")
    );
    page.click("#by-hand [data-back]");
    page.wait("document.querySelectorAll('#by-hand .steps ol > li').length === 3");
}

/// Its messages name blocks by numbers that a script would round.
#[test]
fn steps_of_a_model_that_ships_are_taken_by_hand() {
    let url = serve(SYSTEMS, "counter/publication@walk_unmarked");
    let Some(mut page) = Page::open() else {
        return;
    };
    page.go(&url, false);
    page.wait("document.querySelector('.view.shown h2')?.textContent.includes('violates')");
    let number = "document.querySelectorAll('.view.shown .steps ol > li').length";
    let steps = page.value(number);
    page.click(".view.shown [data-walk]");
    page.wait(&format!(
        "location.hash === '#by-hand' && {number} === {steps}"
    ));
    assert!(page.text("#by-hand").contains("✗ this state violates"));
}
