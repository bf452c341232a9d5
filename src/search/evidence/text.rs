//! Formats a state with a `Debug` that may panic, fail, or recurse too deeply.

use std::fmt::{self, Write};

use super::Examined;
use crate::panics::catch_panic;

pub(super) const TOO_DEEP: &str = "the state is nested too deeply to compare it with `Debug`";

/// The bytes of stack that `Debug` may use. It needs much more for each level than `Hash` does.
const MAX_STACK: usize = 256 << 10;

/// Returns the state's `Debug` text, or the reason why it has none.
pub(super) fn format(state: &dyn Examined) -> Result<String, String> {
    let mut output = Output {
        text: String::new(),
        stack_start: stack_position(),
        is_too_deep: false,
    };
    match catch_panic(|| write!(output, "{state:?}")) {
        _ if output.is_too_deep => Err(TOO_DEEP.into()),
        Ok(Ok(())) => Ok(output.text),
        Ok(Err(fmt::Error)) => Err("`Debug` returns an error".into()),
        Err(_) => Err("`Debug` panics".into()),
    }
}

/// A buffer that fails before the stack overflows. `Debug` writes something at each level, and stops at an error.
struct Output {
    text: String,
    stack_start: usize,
    is_too_deep: bool,
}

impl Write for Output {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.is_too_deep |= stack_position().abs_diff(self.stack_start) > MAX_STACK;
        if self.is_too_deep {
            return Err(fmt::Error);
        }
        self.text.write_str(text)
    }
}

fn stack_position() -> usize {
    let local = 0_u8;
    (&raw const local).addr()
}
