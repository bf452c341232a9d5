//! Checks the manual's code blocks. Each is run, parsed or compiled, unless its page says why not.

use serde_json::Value;

use crate::page::{Page, root};
use crate::session::{Session, on_free_ports};

/// The file that includes pages as doctests.
const PROGRAMS: &str = "src/lib.rs";

#[test]
fn manual_examples_produce_the_documented_output() {
    let programs = std::fs::read_to_string(root().join(PROGRAMS)).expect("it is there");
    let pages = [Page::read("README.md")].into_iter();
    for page in pages.chain(Page::of("docs/use")) {
        let page = Page {
            text: on_free_ports(&page.text),
            ..page
        };
        let mut session = Session::new();
        for block in page.blocks() {
            let place = format!("{}:{}", page.name, block.line);
            match &*block.language {
                _ if block.is_marked => {}
                "console" => session.type_in(&place, &block.text),
                "sh" => drop(session.run(&place, &block.text)),
                "json" => {
                    for line in block.text.lines() {
                        let read = serde_json::from_str::<Value>(line);
                        assert!(read.is_ok(), "{place}: {line}");
                    }
                }
                "rust" => {
                    let is_included =
                        programs.contains(&format!("include_str!(\"../{}\")", page.name));
                    assert!(is_included, "{place}: {PROGRAMS} does not include the page");
                }
                language => panic!("{place}: nothing runs {language:?}, and no mark says why"),
            }
        }
        session.end();
    }
}
