//! Deprecated items.

use concord_base::alias;

use crate::{Admission, Level, Memory, Settings, Strategies, shell, store};

alias!(REFERENCE = CORRECT, "use `CORRECT`", for Strategies, shell::Strategies);

impl Memory {
    /// Earlier name of [`store::faulty::lose_watermark`].
    #[doc(hidden)]
    #[deprecated(note = "use `store::faulty::lose_watermark`; no correct store does this")]
    pub fn lose_watermark(&mut self, to: u64) {
        store::faulty::lose_watermark(self, to);
    }
}

impl Settings {
    /// Earlier name of [`Settings::correct`].
    #[deprecated(note = "use `correct`")]
    pub const fn reference(level: Level, admission: Admission) -> Self {
        Self::correct(level, admission)
    }
}
