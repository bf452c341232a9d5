//! Checks that the links of the Markdown pages lead to a file, and to a heading in it.

use std::fs;

use crate::page::{Page, root};

/// Returns the pages whose links must resolve.
fn pages() -> Vec<Page> {
    let names = [
        "README.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "models/plain/README.md",
    ];
    let mut pages: Vec<Page> = names.map(Page::read).into();
    pages.extend(Page::of("docs"));
    pages.extend(Page::of("reports"));
    pages
}

/// Returns the URL fragment of a heading.
fn fragment(heading: &str) -> String {
    let kept = |c: char| match c {
        ' ' => Some('-'),
        c if c.is_alphanumeric() || c == '-' || c == '_' => Some(c),
        _ => None,
    };
    heading.to_lowercase().chars().filter_map(kept).collect()
}

fn has_heading(page: &Page, wanted: &str) -> bool {
    let prose = page.prose();
    let mut headings = prose.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| fragment(line.trim_start_matches('#').trim()) == wanted)
}

#[test]
fn manual_links_resolve() {
    let mut broken = Vec::new();
    for page in pages() {
        let prose = page.prose();
        let folder = root().join(&page.name);
        let folder = folder.parent().expect("a page is in a folder");
        for link in prose.split("](").skip(1) {
            let (link, _) = link.split_once(')').expect("a link ends");
            if link.contains("://") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let place = format!("{}: {link}", page.name);
            let file = match file {
                "" => root().join(&page.name),
                file => folder.join(file),
            };
            if !file.exists() {
                broken.push(format!("{place} leads nowhere"));
            } else if !heading.is_empty() {
                let text = fs::read_to_string(file).expect("a page");
                let name = place.clone();
                if !has_heading(&Page { name, text }, heading) {
                    broken.push(format!("{place}: there is no such heading"));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
