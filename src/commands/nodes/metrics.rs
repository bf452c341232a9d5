//! The Prometheus endpoint of running nodes.

use std::thread;

use anyhow::{Context, Result};
use clap::Args;
use concord_cli::http::{Hosts, Reply, Server};
use prometheus::core::Collector;
use prometheus::{
    Histogram, HistogramOpts, IntCounterVec, IntGaugeVec, Opts, Registry, TextEncoder,
    exponential_buckets,
};
use serde_json::Value;

/// The content type of Prometheus's text format.
const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The command-line option that enables the metrics endpoint.
#[derive(Args, Clone)]
pub(super) struct Metrics {
    /// Serve Prometheus metrics at this address, under /metrics; port 0 picks a free port. The endpoint has no
    /// authentication or encryption, so use an address that only your monitoring can reach. A connection serves one GET
    /// or HEAD request, and is closed after 10 idle seconds.
    #[arg(long = "metrics", value_name = "ADDRESS", help_heading = "Output")]
    address: Option<String>,
}

/// The current value of a metric.
pub(super) enum Metric {
    Values(Values),
    /// A histogram of durations.
    Times(Histogram),
}

/// A counter or gauge: a single value, or one per label value.
pub(super) struct Values {
    name: &'static str,
    help: &'static str,
    label: Option<&'static str>,
    values: Vec<(String, u64)>,
}

/// Creates a histogram for durations of up to a few seconds.
pub(super) fn times(name: &'static str, help: &'static str) -> Histogram {
    let buckets = exponential_buckets(0.000_1, 2.0, 16).expect("they grow");
    let options = HistogramOpts::new(name, help).buckets(buckets);
    Histogram::with_opts(options).expect("the name is right")
}

impl Metric {
    /// Creates a metric without labels: a counter if `name` ends in `_total`, otherwise a gauge.
    pub(super) fn one(name: &'static str, help: &'static str, value: u64) -> Self {
        Self::Values(Values {
            name,
            help,
            label: None,
            values: vec![(String::new(), value)],
        })
    }

    /// Creates a metric with one value per value of `label`.
    pub(super) fn each<L: Into<String>>(
        name: &'static str,
        help: &'static str,
        label: &'static str,
        values: impl IntoIterator<Item = (L, u64)>,
    ) -> Self {
        let values = values.into_iter();
        Self::Values(Values {
            name,
            help,
            label: Some(label),
            values: values.map(|(of, value)| (of.into(), value)).collect(),
        })
    }

    fn collector(&self) -> prometheus::Result<Box<dyn Collector>> {
        match self {
            Self::Values(values) => values.collector(),
            Self::Times(times) => Ok(Box::new(times.clone())),
        }
    }
}

impl Values {
    fn collector(&self) -> prometheus::Result<Box<dyn Collector>> {
        let options = Opts::new(self.name, self.help);
        let labels: Vec<&str> = self.label.into_iter().collect();
        let values = self.values.iter();
        let values = values.map(|(of, value)| ([of.as_str()], *value));
        if self.name.ends_with("_total") {
            let counters = IntCounterVec::new(options, &labels)?;
            for (of, value) in values {
                counters
                    .with_label_values(&of[..labels.len()])
                    .inc_by(value);
            }
            return Ok(Box::new(counters));
        }
        let gauges = IntGaugeVec::new(options, &labels)?;
        for (of, value) in values {
            let gauge = gauges.with_label_values(&of[..labels.len()]);
            gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        }
        Ok(Box::new(gauges))
    }
}

/// Encodes metrics in Prometheus's text format.
fn text(metrics: &[Metric]) -> prometheus::Result<String> {
    let registry = Registry::new();
    for metric in metrics {
        registry.register(metric.collector()?)?;
    }
    TextEncoder::new().encode_to_string(&registry.gather())
}

impl Metrics {
    /// If an address is configured, serves the metrics from `gather` until the process ends, and adds the bound
    /// address to `ready`.
    pub(super) fn serve(
        &self,
        max_connections: usize,
        ready: &mut Value,
        gather: impl Fn() -> Vec<Metric> + Send + Sync + 'static,
    ) -> Result<()> {
        let Some(address) = &self.address else {
            return Ok(());
        };
        // Monitoring reaches a node under names that the node does not know.
        let server = Server::bind(address, max_connections, Hosts::Any)
            .with_context(|| format!("{address}: cannot serve metrics"))?;
        ready["metrics"] = server.address().to_string().into();
        thread::spawn(move || server.serve(&|method, path, _| route(method, path, &gather)));
        Ok(())
    }
}

fn route(method: &str, path: &str, gather: &impl Fn() -> Vec<Metric>) -> Reply {
    match (method, path) {
        ("GET", "/metrics") => match text(&gather()) {
            Ok(text) => Reply::ok(CONTENT_TYPE, text),
            Err(error) => Reply::error(500, error.to_string()),
        },
        (_, "/metrics") => Reply::wrong_method("GET, HEAD"),
        _ => Reply::error(404, "metrics are at /metrics\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_use_the_prometheus_text_format() {
        let metrics = [
            Metric::one("concord_heads", "Heads.", 3),
            Metric::each(
                "concord_operations_total",
                "Operations.",
                "operation",
                [("read", 7), ("a\"b", 1)],
            ),
        ];
        let expected = "\
# HELP concord_heads Heads.
# TYPE concord_heads gauge
concord_heads 3
# HELP concord_operations_total Operations.
# TYPE concord_operations_total counter
concord_operations_total{operation=\"a\\\"b\"} 1
concord_operations_total{operation=\"read\"} 7
";
        assert_eq!(text(&metrics).expect("names are right"), expected);
    }
}
