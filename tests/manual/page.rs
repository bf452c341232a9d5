//! Parses Markdown pages into their code blocks.

use std::fs;
use std::path::{Path, PathBuf};

/// The start of the hidden comment that precedes a block that is not run, and gives the reason.
const MARK: &str = "<!-- not run: ";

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
    /// Whether the block is marked as not run.
    pub(crate) is_marked: bool,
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

    /// Returns the pages in a folder, sorted by name.
    pub(crate) fn of(folder: &str) -> Vec<Self> {
        let entries = fs::read_dir(root().join(folder)).expect("the folder exists");
        let mut names: Vec<PathBuf> = entries
            .map(|entry| PathBuf::from(entry.expect("it can be read").file_name()))
            .collect();
        names.sort();
        let names = names
            .iter()
            .map(|name| format!("{folder}/{}", name.display()));
        names.map(|name| Self::read(&name)).collect()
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
                blocks.push(Block {
                    line: at + 1,
                    language: language.to_owned(),
                    text: String::new(),
                    is_marked: above.starts_with(MARK),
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
