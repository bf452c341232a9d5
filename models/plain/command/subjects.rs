//! The five subjects, and what the command does with each.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::ops::RangeInclusive;

use concord_plain_models::{broadcast, catalog, causal, counter, pullsync};
use stateright::Expectation;

use crate::explorer;
use crate::report::{self, Outcome, Plain};

pub(crate) struct Subject {
    pub(crate) name: &'static str,
    /// The things that the size counts.
    pub(crate) unit: &'static str,
    pub(crate) sizes: RangeInclusive<usize>,
    pub(crate) default_size: usize,
    pub(crate) bug: &'static str,
    /// The property that the seeded bug must violate.
    pub(crate) broken_property: &'static str,
    /// Returns the model of a size, with or without the seeded bug.
    pub(crate) model: fn(usize, bool) -> Box<dyn AnyModel>,
}

pub(crate) static SUBJECTS: [Subject; 5] = [
    Subject {
        name: "counter",
        unit: "nodes",
        sizes: counter::SIZES,
        default_size: counter::DEFAULT_SIZE,
        bug: "a node keeps its generation after the loss of its disk",
        broken_property: "exact_value",
        model: |size, has_bug| Box::new(counter::Counter::new(size, has_bug)),
    },
    Subject {
        name: "causal",
        unit: "nodes",
        sizes: causal::SIZES,
        default_size: causal::DEFAULT_SIZE,
        bug: "the application takes each message on arrival",
        broken_property: "causal_order",
        model: |size, has_bug| Box::new(causal::Causal::new(size, has_bug)),
    },
    Subject {
        name: "pullsync",
        unit: "chunks",
        sizes: pullsync::SIZES,
        default_size: pullsync::DEFAULT_SIZE,
        bug: "the puller's disk reorders writes",
        broken_property: "sealed_chunks_are_stored",
        model: |size, has_bug| Box::new(pullsync::Pullsync::new(size, has_bug)),
    },
    Subject {
        name: "catalog",
        unit: "clients",
        sizes: catalog::SIZES,
        default_size: catalog::DEFAULT_SIZE,
        bug: "a client chooses its timestamp before it writes",
        broken_property: "no_lost_change",
        model: |size, has_bug| Box::new(catalog::Catalog::new(size, has_bug)),
    },
    Subject {
        name: "broadcast",
        unit: "producers",
        sizes: broadcast::SIZES,
        default_size: broadcast::DEFAULT_SIZE,
        bug: "a producer drops a message although the queue has room again",
        broken_property: "drops_only_when_full",
        model: |size, has_bug| Box::new(broadcast::Broadcast::new(size, has_bug)),
    },
];

/// A model of any subject. It displays its bounds.
pub(crate) trait AnyModel: std::fmt::Display {
    fn report_properties(&self, out: &mut dyn Write) -> io::Result<Outcome>;

    fn report_bug(&self, property: &'static str, out: &mut dyn Write) -> io::Result<Outcome>;

    fn has_liveness(&self) -> bool;

    /// Runs the Explorer until the process ends.
    fn serve(&self, address: SocketAddr);
}

impl<M: Plain> AnyModel for M {
    fn report_properties(&self, out: &mut dyn Write) -> io::Result<Outcome> {
        report::properties(self, out)
    }

    fn report_bug(&self, property: &'static str, out: &mut dyn Write) -> io::Result<Outcome> {
        report::seeded_bug(self, property, out)
    }

    fn has_liveness(&self) -> bool {
        let mut properties = self.properties().into_iter();
        properties.any(|property| property.expectation == Expectation::Eventually)
    }

    fn serve(&self, address: SocketAddr) {
        explorer::serve(self, address);
    }
}
