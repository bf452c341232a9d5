//! Seeded bug: payloads with unchecked fields (D20).

use bytes::Bytes;

use super::{Submittable, TextRequest, parsed};
use crate::replay::text::Operation;
use crate::replay::{SubmitError, UserSets};

/// Builds the payload without checking that it can be parsed again.
pub(super) fn payload(
    request: &TextRequest,
    sets: Option<&UserSets>,
) -> Result<(Bytes, Option<Operation>), SubmitError> {
    let nothing = UserSets::default();
    Ok(match request.operation(sets.unwrap_or(&nothing))? {
        Submittable::Any(payload) => (payload.clone(), parsed(payload)),
        Submittable::Operation(operation) => (operation.format_unchecked(), Some(operation)),
    })
}
