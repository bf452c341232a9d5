//! Checks any [`stateright::Model`] in one expression.
//!
//! ```
//! use concord_checker::check::Check;
//! use concord_checker::stateright::{Model, Property};
//!
//! struct BinaryClock;
//!
//! impl Model for BinaryClock {
//!     type State = i8;
//!     type Action = &'static str;
//!
//!     fn init_states(&self) -> Vec<i8> {
//!         vec![0, 1]
//!     }
//!
//!     fn actions(&self, state: &i8, actions: &mut Vec<&'static str>) {
//!         actions.push(if *state == 0 { "high" } else { "low" });
//!     }
//!
//!     fn next_state(&self, _: &i8, action: &'static str) -> Option<i8> {
//!         Some(i8::from(action == "high"))
//!     }
//!
//!     fn properties(&self) -> Vec<Property<Self>> {
//!         vec![Property::always("in [0, 1]", |_, state| (0..=1).contains(state))]
//!     }
//! }
//!
//! let checked = Check::new(BinaryClock)
//!     .always_eventually("ticks", |_, state| *state == 1)
//!     .run();
//! checked.assert_holds();
//! assert_eq!(checked.states(), 2);
//! ```

pub use crate::actors::{SearchableActor, SearchableHistory};
pub use crate::engine::check::Check;
pub use crate::engine::checked::{Checked, Path};
#[cfg(feature = "registry")]
pub use crate::registry::named::{Named, erased_model_with, model, model_with};
pub use concord_search::model::{Assumption, Searchable};
