//! Items of earlier releases that kassa itself no longer uses. Each name is re-exported from its released module.

use crate::http::Target;
pub use kassa_client::place::{remove, write};
pub use kassa_client::trial;
pub use kassa_histories as histories;
pub use kassa_supervisor::files::{BEING_WRITTEN, write_whole};
pub use kassa_supervisor::{children, fault, prepared};

#[doc(hidden)]
impl Target {
    #[must_use]
    pub fn into_pods(self) -> Vec<Self> {
        self.0.into_pods().into_iter().map(Self).collect()
    }

    #[must_use]
    pub fn shares_address(&self, other: &Self) -> bool {
        self.0.shares_address(&other.0)
    }
}
