//! Determines which log lines may come next.
//!
//! The log is split into *chains*, sequences of totally ordered lines: one per node, unless clocks or spans define the
//! order. A line comes after the earlier lines of its chain, the lines that sent the messages that it receives, and its
//! predecessors in other chains.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::iter::Fuse;
use std::rc::Rc;

use concord_search::fingerprint::hash;
use concord_search::model::Description;
use concord_search::model::logged::ANY_KIND;
use concord_search::readable::compact;
use serde_json::Value;

use super::model::check_kind;
use super::partition::Partition;
use super::pattern::text;
use super::read::{Line, Read, Reader};
use super::{LogError, Place};

/// A consistent prefix of a log: the number of lines taken from each node.
pub(super) type Cut = Vec<usize>;

pub(super) struct Order<'a> {
    model: &'a Description<'a>,
    nodes: Vec<Node<'a>>,
    /// For each message, the node and index of the lines that send it. An entry moves to `sent` once every log prefix
    /// of the search includes that line.
    sending: HashMap<Message, Vec<(usize, usize)>>,
    /// A bit set of the messages that are sent in every log prefix of the search.
    sent: HashMap<u64, u64>,
    /// The action kinds in the log that were already checked against the model.
    kinds: BTreeSet<String>,
    /// Whether lines are stored in compact form, which the depth-first search needs because it keeps all of them.
    pub(super) packs: bool,
    /// The number of lines so far that do not constrain the model.
    pub(super) ignored: usize,
}

struct Node<'a> {
    reader: Fuse<Reader<'a, Rc<Line>>>,
    /// The node's lines that the search still needs, each with the number of earlier lines that constrain the model.
    window: VecDeque<(Rc<Line>, usize)>,
    first: usize,
    constraints: usize,
    /// The truncated lines of the node's files, each with the number of lines before it.
    torn: Vec<(Place, usize)>,
}

/// A message id as a position in a sparse bit set. Ids that differ only in a trailing number share words.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Message {
    word: u64,
    bit: u64,
}

impl Message {
    fn of(id: &Value) -> Self {
        let parts = id
            .as_array()
            .map_or(std::slice::from_ref(id), Vec::as_slice);
        let mut parts: Vec<_> = parts.iter().map(text).collect();
        let number = parts.last().and_then(|last| last.parse::<u64>().ok());
        parts.pop_if(|_| number.is_some());
        Message {
            word: hash(&(parts, number.map(|number| number / 64))),
            bit: 1 << (number.unwrap_or(0) % 64),
        }
    }
}

/// The reason why a line cannot come next.
pub(super) enum Wait<'a> {
    Message(&'a Value),
    Line(&'a Place),
}

impl Wait<'_> {
    pub(super) fn text(&self) -> String {
        match self {
            Wait::Message(id) => {
                format!("it receives {}, which no line before it sends", compact(id))
            }
            Wait::Line(other) => format!("it comes after {other}"),
        }
    }
}

impl<'a> Order<'a> {
    pub(super) fn of(
        partition: &'a Partition<'a>,
        model: &'a Description<'a>,
    ) -> Result<Self, LogError> {
        let node = |reader: Reader<'a, Rc<Line>>| Node {
            reader: reader.fuse(),
            window: VecDeque::new(),
            first: 0,
            constraints: 0,
            torn: Vec::new(),
        };
        let mut order = Order {
            model,
            nodes: partition.readers()?.into_iter().map(node).collect(),
            sending: HashMap::new(),
            sent: HashMap::new(),
            kinds: BTreeSet::from([ANY_KIND.to_owned()]),
            packs: false,
            ignored: 0,
        };
        order
            .check_kinds(&partition.reading.log.rules.hidden.kinds)
            .map_err(|why| LogError::new("hidden steps", why))?;
        Ok(order)
    }

    pub(super) fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Advances the window of buffered lines: reads the lines that follow these cuts, and drops those that all cuts
    /// include.
    pub(super) fn slide<'c>(
        &mut self,
        cuts: impl Iterator<Item = &'c Cut> + Clone,
    ) -> Result<(), LogError> {
        for at in 0..self.nodes.len() {
            let (least, most) = cuts.clone().fold((usize::MAX, 0), |(least, most), cut| {
                (least.min(cut[at]), most.max(cut[at]))
            });
            let node = &mut self.nodes[at];
            for (line, _) in node.window.drain(..least - node.first) {
                for message in line.sends.iter().map(Message::of) {
                    self.sending.remove(&message);
                    *self.sent.entry(message.word).or_default() |= message.bit;
                }
            }
            node.first = least;
            self.read(at, most + 1)?;
        }
        Ok(())
    }

    /// Reads the chain with index `at` until `lines` of its lines were read, or to its end.
    pub(super) fn read(&mut self, at: usize, lines: usize) -> Result<(), LogError> {
        while self.nodes[at].first + self.nodes[at].window.len() < lines
            && let Some(read) = self.nodes[at].reader.next()
        {
            self.take(at, read?)?;
        }
        Ok(())
    }

    fn take(&mut self, at: usize, read: Read<Rc<Line>>) -> Result<(), LogError> {
        let number = self.nodes[at].first + self.nodes[at].window.len();
        match read {
            Read::Ignored => self.ignored += 1,
            Read::Torn(place) => self.nodes[at].torn.push((place, number)),
            Read::Line(mut line) => {
                if let Some(constraint) = line.constraint() {
                    let checked = self.check_kinds(&constraint.kinds);
                    checked.map_err(|why| LogError::new(&line.place, why))?;
                }
                if let Some(line) = Rc::get_mut(&mut line).filter(|_| self.packs) {
                    line.pack();
                }
                for id in &line.sends {
                    self.sending
                        .entry(Message::of(id))
                        .or_default()
                        .push((at, number));
                }
                let (node, constrains) = (&mut self.nodes[at], line.has_constraint());
                node.window.push_back((line, node.constraints));
                node.constraints += usize::from(constrains);
                self.ignored += usize::from(!constrains);
            }
        }
        Ok(())
    }

    fn check_kinds(&mut self, kinds: &[String]) -> Result<(), String> {
        for kind in kinds {
            if !self.kinds.contains(kind) {
                check_kind(self.model, kind)?;
                self.kinds.insert(kind.clone());
            }
        }
        Ok(())
    }

    pub(super) fn line(&self, node: usize, number: usize) -> Option<&Line> {
        let node = &self.nodes[node];
        node.window
            .get(number - node.first)
            .map(|(line, _)| &**line)
    }

    /// Returns the next line of each node that has one, with the reason why it must wait, if any.
    pub(super) fn next(&self, cut: &Cut) -> impl Iterator<Item = (usize, &Line, Option<Wait<'_>>)> {
        (0..cut.len()).filter_map(|node| {
            let line = self.line(node, cut[node])?;
            let unsent = (line.receives.iter()).find(|id| !self.is_sent(Message::of(id), cut));
            let earlier = || {
                let mut after = line
                    .after
                    .iter()
                    .map(|(other, lines)| (*other as usize, *lines as usize));
                let (other, _) = after.find(|(other, lines)| cut[*other] < *lines)?;
                Some(Wait::Line(&self.line(other, cut[other])?.place))
            };
            Some((node, line, unsent.map(Wait::Message).or_else(earlier)))
        })
    }

    /// Returns the next line of each chain, if all predecessors of that line are within `cut`.
    pub(super) fn enabled(&self, cut: &Cut) -> impl Iterator<Item = (usize, &Line)> {
        (self.next(cut)).filter_map(|(node, line, wait)| wait.is_none().then_some((node, line)))
    }

    fn is_sent(&self, message: Message, cut: &Cut) -> bool {
        self.sent
            .get(&message.word)
            .is_some_and(|word| word & message.bit != 0)
            || self
                .sending
                .get(&message)
                .is_some_and(|lines| lines.iter().any(|(node, line)| *line < cut[*node]))
    }

    /// Returns the number of lines in the log prefix `cut` that constrain the model.
    pub(super) fn constraints(&self, cut: &Cut) -> usize {
        let nodes = self.nodes.iter().zip(cut);
        nodes
            .map(|(node, lines)| {
                node.window
                    .get(lines - node.first)
                    .map_or(node.constraints, |(_, before)| *before)
            })
            .sum()
    }

    /// Returns the locations of the truncated lines that could come next after the log prefix `cut`.
    pub(super) fn torn(&self, cut: &Cut) -> Vec<Place> {
        let mut all = Vec::new();
        for (node, lines) in self.nodes.iter().zip(cut) {
            for (place, _) in node.torn.iter().filter(|(_, after)| after <= lines) {
                all.extend((!all.contains(place)).then(|| place.clone()));
            }
        }
        all
    }
}
