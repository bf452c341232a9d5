//! Parses Markdown pages into their code blocks.

use std::fs;
use std::path::Path;

/// A page of this repository.
pub(crate) struct Page {
    /// The path relative to the repository root.
    pub(crate) name: String,
    pub(crate) text: String,
}

/// A fenced code block.
pub(crate) struct Block {
    /// The line of the opening fence, numbered from 1.
    pub(crate) line: usize,
    pub(crate) language: String,
    pub(crate) text: String,
    /// The text of the hidden comment on the line above the block, or an empty string.
    comment: String,
}

impl Block {
    /// Returns the value of the comment `<!-- KEY: VALUE -->` above the block.
    pub(crate) fn mark(&self, key: &str) -> Option<&str> {
        self.comment.strip_prefix(key)?.strip_prefix(": ")
    }
}

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

impl Page {
    pub(crate) fn read(name: &str) -> Self {
        let text = fs::read_to_string(root().join(name));
        Self {
            name: name.to_owned(),
            text: text.unwrap_or_else(|error| panic!("{name}: {error}")),
        }
    }

    /// Returns the pages in a folder and its subfolders, sorted by name.
    pub(crate) fn of(folder: &str) -> Vec<Self> {
        let mut pages = Vec::new();
        for entry in fs::read_dir(root().join(folder)).expect("the folder exists") {
            let entry = entry.expect("it can be read");
            let name = format!("{folder}/{}", entry.file_name().display());
            if entry.path().is_dir() {
                pages.extend(Self::of(&name));
            } else if entry.path().extension().is_some_and(|it| it == "md") {
                pages.push(Self::read(&name));
            }
        }
        pages.sort_by(|a, b| a.name.cmp(&b.name));
        pages
    }

    /// Returns the pages of `docs/spec` that specify concord's own protocols and formats, and not a built-in system.
    pub(crate) fn interfaces() -> Vec<Self> {
        let systems = concord::models::SYSTEMS.iter();
        let excluded = Vec::from_iter(systems.map(|it| format!("docs/spec/{}.md", it.name)));
        let mut pages = Self::of("docs/spec");
        pages.retain(|page| !excluded.contains(&page.name));
        pages
    }

    /// Returns the code blocks in order.
    pub(crate) fn blocks(&self) -> Vec<Block> {
        self.parts().1
    }

    /// Returns the text outside code blocks.
    pub(crate) fn prose(&self) -> String {
        self.parts().0
    }

    fn parts(&self) -> (String, Vec<Block>) {
        let (mut prose, mut blocks) = (String::new(), Vec::<Block>::new());
        let mut is_open = false;
        let mut above = "";
        for (at, line) in self.text.lines().enumerate() {
            let fence = line.strip_prefix("```");
            if let (false, Some(language)) = (is_open, fence) {
                let comment = above
                    .strip_prefix("<!-- ")
                    .and_then(|it| it.strip_suffix(" -->"));
                blocks.push(Block {
                    line: at + 1,
                    language: language.to_owned(),
                    text: String::new(),
                    comment: comment.unwrap_or_default().to_owned(),
                });
            }
            let into = match blocks.last_mut() {
                Some(block) if is_open => &mut block.text,
                _ => &mut prose,
            };
            match fence {
                Some(_) => is_open = !is_open,
                None => into.extend([line, "\n"]),
            }
            above = line;
        }
        assert!(!is_open, "{}: a block does not end", self.name);
        (prose, blocks)
    }
}
