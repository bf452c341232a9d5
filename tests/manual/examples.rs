//! Checks the manual's code blocks. Each is run, parsed or compiled, unless its page says why not.

use serde_json::Value;

use crate::page::{Page, root};
use crate::session::{Session, on_free_ports};

/// The file that includes pages as doctests.
const PROGRAMS: &str = "tests/manual/doctests/lib.rs";

/// The parts of the manual. Each has a test of its own, so that they run in parallel.
const PARTS: [&str; 5] = ["code", "reference", "running", "start", "systems"];

#[test]
#[ignore = "needs python3, node and go"]
fn readme_and_tutorials_produce_the_documented_output() {
    run(Page::read("README.md"));
    Page::of("docs/use/start").into_iter().for_each(run);
}

#[test]
#[ignore = "needs python3 and node"]
fn guides_to_code_produce_the_documented_output() {
    Page::of("docs/use/code").into_iter().for_each(run);
}

#[test]
#[ignore = "long"]
fn guides_to_running_systems_produce_the_documented_output() {
    Page::of("docs/use/running").into_iter().for_each(run);
}

#[test]
#[ignore = "long"]
fn guides_to_built_in_systems_produce_the_documented_output() {
    Page::of("docs/use/systems").into_iter().for_each(run);
}

#[test]
#[ignore = "needs python3"]
fn reference_produces_the_documented_output() {
    Page::of("docs/use/reference").into_iter().for_each(run);
    run(Page::read("docs/upgrading.md"));
    run(Page::read("docs/internals/limits.md"));
}

#[test]
#[ignore = "needs python3"]
fn protocols_and_formats_produce_the_documented_output() {
    Page::interfaces().into_iter().for_each(run);
}

#[test]
fn every_page_is_in_a_tested_part_and_in_the_index() {
    let index = Page::read("docs/use/README.md");
    assert!(index.blocks().is_empty());
    for page in Page::of("docs/use")
        .iter()
        .filter(|it| it.name != index.name)
    {
        let link = page.name.trim_start_matches("docs/use/");
        let part = link.split('/').next();
        assert!(part.is_some_and(|it| PARTS.contains(&it)), "{link}");
        assert!(index.text.contains(&format!("]({link})")), "{link}");
    }
}

#[test]
fn diagram_matches_its_counterexample() {
    let session = Session::new();
    let model = "counter/crdt@state_overwrites";
    let script =
        format!("concord check {model} --out found >log && concord graph found/*-converges.json");
    let drawn = session.run("docs/use/start/invariant.md", &script, 0);
    assert_eq!(drawn, Page::read("docs/images/state_overwrites.svg").text);
    session.end();
}

fn run(page: Page) {
    let programs = std::fs::read_to_string(root().join(PROGRAMS)).expect("it is there");
    let page = Page {
        text: on_free_ports(&page.text),
        ..page
    };
    let mut session = Session::new();
    for block in page.blocks() {
        let place = format!("{}:{}", page.name, block.line);
        if let Some(name) = block.mark("file") {
            session.write(name, &block.text);
            continue;
        }
        match &*block.language {
            _ if block.mark("not run").is_some() => {}
            "console" => {
                let code = block.mark("exit code").map_or(Ok(0), str::parse);
                session.type_in(&place, &block.text, code.expect(&place));
            }
            "sh" => drop(session.run(&place, &block.text, 0)),
            "json" => {
                for line in block.text.lines() {
                    let read = serde_json::from_str::<Value>(line);
                    assert!(read.is_ok(), "{place}: {line}");
                }
            }
            "rust" | "rust,no_run" => {
                let is_included =
                    programs.contains(&format!("include_str!(\"../../../{}\")", page.name));
                assert!(is_included, "{place}: {PROGRAMS} does not include the page");
            }
            language => panic!("{place}: nothing runs {language:?}, and no mark says why"),
        }
    }
    session.end();
}
