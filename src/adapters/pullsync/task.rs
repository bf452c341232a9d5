//! The common type of the futures that run as tokio tasks.

use std::pin::Pin;

/// Boxes the future of a task, so that tokio's code for tasks is compiled once instead of once per future.
pub(super) fn boxed(
    task: impl Future<Output = ()> + Send + 'static,
) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(task)
}
