//! Tests of the pair invariant.

mod differential;
mod method;
mod random;

use concord_checker::Checked;
use concord_node::Model;

fn is_violated(checked: &Checked<Model>) -> bool {
    checked.to_string().contains(": violated")
}
