//! Selects the reference of a replay, and finds the known defects that explain a divergence.

use std::io::{self, BufRead, ErrorKind, Seek, SeekFrom};

use serde::Serialize;

use crate::{Flaw, Interpreter, Outcome, Pass, Replayed, perform, replay};

/// The implementation that a trace is compared with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reference {
    /// The correct implementation.
    Correct,
    /// Upstream's implementation, with its known defects.
    Upstream,
}

/// A known defect of upstream.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Defect {
    /// The id in the system's specification, such as `C-1`.
    pub id: &'static str,
    /// Says what goes wrong.
    pub summary: &'static str,
}

/// The id and the summary of a defect, and the function that adds it to the settings `S` of an interpreter.
pub type Injection<S> = (&'static str, &'static str, fn(&mut S));

/// The settings of an interpreter for each [`Reference`], and the differences between them that a trace can show.
#[derive(Debug)]
pub struct References<S: 'static> {
    pub correct: S,
    pub upstream: S,
    pub defects: &'static [Injection<S>],
}

impl<S: Copy> References<S> {
    /// Returns the settings of a reference.
    pub fn settings(&self, reference: Reference) -> S {
        match reference {
            Reference::Correct => self.correct,
            Reference::Upstream => self.upstream,
        }
    }

    /// Replays a trace like [`replay`]. A divergence from the correct implementation names the defects that explain it,
    /// for which `build` is called again.
    ///
    /// # Errors
    /// Only if reading `source` fails.
    pub fn replay<T: Interpreter>(
        &self,
        mut source: impl BufRead + Seek,
        reference: Reference,
        build: impl Fn(&T::Vocabulary, S) -> Result<T, Flaw>,
    ) -> io::Result<Replayed> {
        let start = source.stream_position()?;
        let mut replayed = replay(&mut source, |words| build(words, self.settings(reference)))?;
        if let Outcome::Diverges(divergence) = &mut replayed.outcome
            && reference == Reference::Correct
        {
            let steps = replayed.steps + 1;
            let found = self.explain(|settings| {
                source.seek(SeekFrom::Start(start))?;
                let Ok(pass) = Pass::begin(&mut source)? else {
                    return Ok(false);
                };
                let Ok(interpreter) = build(&pass.vocabulary, settings) else {
                    return Ok(false);
                };
                Ok(perform(pass, interpreter, steps)?.steps == steps)
            });
            divergence.defects = match found {
                // A live trace keeps only its beginning.
                Err(error) if error.kind() == ErrorKind::Unsupported => Vec::new(),
                found => found?,
            };
        }
        Ok(replayed)
    }

    /// Returns one defect with which the trace `agrees`, or else those of all defects that it needs, or else none.
    fn explain(&self, mut agrees: impl FnMut(S) -> io::Result<bool>) -> io::Result<Vec<Defect>> {
        let mut suffice = |chosen: &[Injection<S>]| {
            let mut settings = self.correct;
            for (_, _, inject) in chosen {
                inject(&mut settings);
            }
            agrees(settings)
        };
        let describe = |&(id, summary, _): &Injection<S>| Defect { id, summary };
        for defect in self.defects {
            if suffice(&[*defect])? {
                return Ok(vec![describe(defect)]);
            }
        }
        let mut needed = self.defects.to_vec();
        if !suffice(&needed)? {
            return Ok(Vec::new());
        }
        for index in (0..needed.len()).rev() {
            let defect = needed.remove(index);
            if !suffice(&needed)? {
                needed.insert(index, defect);
            }
        }
        Ok(needed.iter().map(describe).collect())
    }
}
