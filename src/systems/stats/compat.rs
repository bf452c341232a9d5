//! Deprecated items.

use concord_base::alias;

use crate::Strategies;

alias!(REFERENCE = UPSTREAM, "use `UPSTREAM`", for Strategies);
alias!(REMEDIED = CORRECT, "use `CORRECT`", for Strategies);
