//! The page of `concord report --html` and `concord explore`, in a browser.

use std::fs;
use std::path::{Path, PathBuf};

use concord::models::SYSTEMS;
use serde_json::Value;

use crate::chromium::Page;
use crate::explore::serve;
use crate::support::{concord, toys};
use crate::toy;

const CURRENT: &str = ".view.shown .steps li.current";

#[test]
#[ignore = "needs chromium"]
fn report_page_steps_through_a_violation_offline() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("page.html");
    let ran = toys(&format!("report --html {} odd tank", file.display()));
    assert_eq!(ran.code, 0, "{ran:?}");
    let mut page = Page::open();
    page.go(&format!("file://{}", file.display()), true);
    assert_eq!(page.text(".view.shown h2"), "Overview");
    assert!(page.text(".view.shown .headline").contains("checks passed"));
    let verdicts = page.text(".view.shown .verdicts");
    let row = "tank/guarded✓ holdsbounds: capacity=3 tanks=2162 of 2";
    assert!(verdicts.contains(row), "{verdicts}");
    assert!(
        page.text(".view.shown h3")
            .ends_with("tank/guarded@no_guard violates never_overflows")
    );
    assert!(
        page.text("nav .group")
            .starts_with("Open upstream defects (1)no_guard")
    );
    assert_eq!(page.text(".views"), "");

    // A model's text is not interpreted as markup.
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

    // The violating step is selected first. Keys, buttons and the diagram select other steps.
    let number = format!("Number(document.querySelector({CURRENT:?}).dataset.step)");
    assert_eq!(page.value(&number), 4);
    assert!(page.text(CURRENT).contains("violates never_overflows"));
    page.press("ArrowLeft");
    assert_eq!(page.value(&number), 3);
    page.click(".view.shown [data-go='-1']");
    assert_eq!(page.value(&number), 2);
    page.click(".view.shown .sequence .row[data-step='4'] rect");
    assert_eq!(page.value(&number), 4);
    page.click(".view.shown .steps > summary");
    page.click(".view.shown li[data-step='1'] button");
    assert_eq!(page.value(&number), 1);
    let selected = page.text(".view.shown .selected");
    assert!(selected.contains("[0, 0] → [1, 0]"), "{selected}");
}

fn wait_for_steps(page: &mut Page, count: usize) {
    page.wait(&format!(
        "document.querySelectorAll('#by-hand.shown .steps ol > li').length === {count}"
    ));
}

/// Saves the walk, and returns the path of the downloaded file.
fn save(page: &mut Page, directory: &Path, name: &str) -> PathBuf {
    page.download_to(directory);
    page.click("#by-hand [data-save]");
    let file = directory.join(name);
    page.wait_until(name, |_| {
        fs::read(&file).is_ok_and(|bytes| bytes.ends_with(b"}\n"))
    });
    file
}

#[test]
#[ignore = "needs chromium"]
fn a_manual_walk_survives_reloads_and_can_be_saved() {
    let url = serve(toy::SYSTEMS, "tank/guarded@no_guard");
    let mut page = Page::open();
    page.go(&url, false);
    page.wait("document.querySelector('#overview .headline .good') !== null");
    assert!(
        page.text(".view.shown h3")
            .ends_with("@no_guard violates never_overflows")
    );
    page.press("ArrowLeft");
    page.click(".view.shown [data-walk]");
    wait_for_steps(&mut page, 3);
    assert!(!page.text("#by-hand").contains("violates"));
    let directory = tempfile::tempdir().unwrap();
    let harmless = save(
        &mut page,
        directory.path(),
        "tank-guarded-no_guard-walk.json",
    );
    let drawn = toys(&format!("graph {}", harmless.display())).output;
    assert!(
        drawn.contains("<title>3 steps</title>") && !drawn.contains("violates"),
        "{drawn}"
    );

    page.click("#by-hand .enabled li:nth-child(2) button");
    wait_for_steps(&mut page, 4);
    page.reload();
    wait_for_steps(&mut page, 4);
    assert!(
        page.text("#by-hand")
            .contains("this state violates never_overflows")
    );
    let name = "tank-guarded-no_guard-never_overflows.json";
    let violating = save(&mut page, directory.path(), name);
    let rerun = toys(&format!("rerun {}", violating.display()));
    assert!(
        rerun.code == 0 && rerun.output.contains(": confirmed"),
        "{rerun:?}"
    );

    page.click("#by-hand [data-back]");
    wait_for_steps(&mut page, 3);
    page.value("history.back()");
    wait_for_steps(&mut page, 4);
    page.value("location.hash = 'by-hand?variant=<b id=x>'");
    page.wait("document.querySelector('.error')?.textContent.endsWith('no variant <b id=x>')");
}

#[test]
#[ignore = "needs chromium"]
fn explorer_compares_replica_views_at_each_step() {
    let url = serve(SYSTEMS, "counter/crdt@digest_of_keys");
    let mut page = Page::open();
    page.go(&url, false);
    page.wait("document.querySelector('.view.shown .selected .views') !== null");
    let count = |part| format!("document.querySelectorAll('.view.shown .selected {part}').length");
    assert_eq!(page.value(&count("tbody tr")), 2);
    assert_eq!(page.value(&count(".differs mark")), 2);
    let last = page.text(".view.shown .selected");
    page.value("document.querySelector('.view.shown li[data-step] button').click()");
    assert_ne!(page.text(".view.shown .selected"), last);
}

/// Its actions contain 64-bit numbers, which JavaScript would round.
#[test]
#[ignore = "needs chromium"]
fn manual_walk_preserves_64_bit_numbers() {
    let url = serve(SYSTEMS, "counter/replicated@walk_unmarked");
    let mut page = Page::open();
    page.go(&url, false);
    page.wait("document.querySelector('#overview [data-walk]') !== null");
    let number = "document.querySelectorAll('.view.shown .steps ol > li').length";
    let steps = page.value(number);
    // The other checks are still running, and their results move the button.
    page.value("document.querySelector('#overview [data-walk]').click()");
    page.wait(&format!(
        "document.querySelector('#by-hand.shown') !== null && {number} === {steps}"
    ));
    assert!(page.text("#by-hand").contains("✗ this state violates"));
}

/// Opens a served page, and waits until all its checks have finished.
pub(crate) fn open_finished(url: &str) -> Page {
    let mut page = Page::open();
    page.go(url, false);
    page.wait(
        "document.querySelector('#overview') && !document.querySelector('progress') || false",
    );
    page
}

/// Returns whether an element is at its own centre, and so neither outside the window nor covered.
fn is_in_sight(page: &mut Page, selector: &str) -> bool {
    let expression = format!(
        "(() => {{ const element = document.querySelector({selector:?});
         const {{ x, y, width, height }} = element.getBoundingClientRect();
         return element.contains(document.elementFromPoint(x + Math.min(width / 2, 100), y + height / 2)); }})()"
    );
    page.value(&expression) == true
}

#[test]
#[ignore = "needs chromium"]
fn the_page_has_the_drawing_of_graph() {
    const VARIANT: &str = "pullsync/uploaders@partial_sealed";
    let directory = tempfile::tempdir().unwrap();
    let [out, report] = ["out", "page.html"].map(|name| directory.path().join(name));
    let run = |arguments: &str| concord(&Vec::from_iter(arguments.split(' ')), b"").output;
    run(&format!("check {VARIANT} --out {}", out.display()));
    run(&format!("report {VARIANT} --html {}", report.display()));
    let saved = fs::read_dir(out).unwrap().next().unwrap().unwrap().path();
    let image = directory.path().join("drawing.svg");
    fs::write(&image, run(&format!("graph {}", saved.display()))).unwrap();

    let [of_file, of_page] = [(image, "svg"), (report, ".view.shown .sequence")].map(|(file, root)| {
        let mut page = Page::open();
        page.go(&format!("file://{}", file.display()), true);
        page.value(&format!(
            "[...document.querySelector({root:?}).querySelectorAll('text, polyline, line, circle, path, .read, .write')]
             .map((part) => [...part.attributes].map((it) => it.value).join() + part.textContent)"
        ))
    });
    assert_eq!(of_page, of_file);
    for text in ["lost message", "what the node reads", "1. a "] {
        assert!(
            of_page.to_string().contains(text),
            "no `{text}` in {of_page}"
        );
    }
}

#[test]
#[ignore = "needs chromium"]
fn a_sampled_model_has_one_verdict() {
    let mut page = open_finished(&serve(SYSTEMS, "broadcast/walks"));
    assert!(page.text(".headline").starts_with("✓ sampled"));
    let marks =
        "document.querySelectorAll(':is(nav, .verdicts, .chips, .wide) :is(.bad, .open)').length";
    assert_eq!(page.value(marks), 0);
}

#[test]
#[ignore = "needs chromium"]
fn a_run_that_hits_a_limit_is_inconclusive_and_says_why() {
    let mut page = open_finished(&serve(toy::SYSTEMS, "tank/guarded --max-states 3"));
    assert!(page.text(".headline").contains("inconclusive"));
    let verdicts = page.text(".verdicts");
    assert!(
        verdicts.contains("? inconclusive") && verdicts.contains("state limit"),
        "{verdicts}"
    );
    assert_eq!(
        page.value("document.querySelector('.headline .good, .verdicts .good')"),
        Value::Null
    );
}

#[test]
#[ignore = "needs chromium"]
fn a_walk_branches_at_the_selected_step_and_survives_the_overview() {
    let mut page = open_finished(&serve(toy::SYSTEMS, "tank/guarded@no_guard"));
    page.click(".view.shown [data-walk]");
    wait_for_steps(&mut page, 4);
    for step in [3, 2, 1] {
        page.press("ArrowLeft");
        page.wait(&format!(
            "document.querySelector('.choices').dataset.after === '{step}'"
        ));
    }
    page.reload();
    page.wait("document.querySelector('#by-hand.shown .steps .current')?.dataset.step === '1'");
    wait_for_steps(&mut page, 4);

    page.click("#by-hand .enabled li:last-child button");
    wait_for_steps(&mut page, 2);
    assert_eq!(page.value("'take' in document.activeElement.dataset"), true);

    page.click("nav a[href='#overview']");
    page.wait("document.querySelector('#overview.shown') !== null");
    page.click("nav a[href='#by-hand']");
    wait_for_steps(&mut page, 2);

    page.value("location.hash = 'by-hand?variant=correct&actions=[{'");
    page.wait("document.querySelector('.error') !== null");
    assert_eq!(
        page.text(".error"),
        "Cannot load the walk: its address is incomplete or was changed"
    );
}

#[test]
#[ignore = "needs chromium"]
fn a_narrow_window_shows_the_verdict_the_values_and_the_selected_step() {
    let mut page = open_finished(&serve(SYSTEMS, "counter/crdt@state_overwrites"));
    page.resize(400, 500);
    assert_eq!(
        page.value("document.documentElement.scrollWidth <= 400"),
        true
    );
    assert!(is_in_sight(&mut page, ".verdicts .good"));
    let steps = page.value("document.querySelectorAll('.view.shown .steps ol > li').length");
    for step in (0..steps.as_u64().unwrap()).rev() {
        page.press("ArrowLeft");
        assert_eq!(
            page.value("location.hash"),
            format!("#overview?step={step}")
        );
        assert!(
            is_in_sight(&mut page, ".view.shown .row.current rect"),
            "{step}"
        );
        assert!(is_in_sight(&mut page, ".view.shown .selected td"), "{step}");
    }
}
