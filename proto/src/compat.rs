//! The names that released versions had. Each module is re-exported by the one of the same name.

pub(crate) mod internal {
    use crate::internal::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `ReadsReport`")]
    pub type Uses = ReadsReport;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `HeartbeatResponse`")]
    pub type HeartbeatAnswer = HeartbeatResponse;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `RunDetails`")]
    pub type Particulars = RunDetails;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `InventoryEntry`")]
    pub type Held = InventoryEntry;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `InventoryTicket`")]
    pub type Counting = InventoryTicket;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `InventoryResponse`")]
    pub type Settled = InventoryResponse;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `UploadContext`")]
    pub type Belonging = UploadContext;
}

#[doc(hidden)]
#[deprecated(note = "renamed to `node_operation`")]
pub mod operation {
    pub use crate::node_operation::*;
}

pub(crate) mod limits {
    use crate::limits::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `BATCH_FAILURES_LISTED_MAX`")]
    pub const BATCH_FAILURES_TOLD_MAX: usize = BATCH_FAILURES_LISTED_MAX;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `CHECK_STATUSES_MAX`")]
    pub const CHECKS_TOLD_MAX: usize = CHECK_STATUSES_MAX;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `CHECK_STATUS_LEN_MAX`")]
    pub const CHECK_TOLD_LEN_MAX: usize = CHECK_STATUS_LEN_MAX;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `MATERIALS_LISTED_MAX`")]
    pub const MATERIALS_TOLD_MAX: usize = MATERIALS_LISTED_MAX;
}

pub(crate) mod material {
    use crate::material::*;
    use serde::{Deserialize, Deserializer};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `StorageOptions`")]
    pub type Terms = StorageOptions;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `deserialize_present`")]
    pub fn given<'de, T: Deserialize<'de>, D: Deserializer<'de>>(value: D) -> Result<Option<T>, D::Error> {
        deserialize_present(value)
    }
}

impl crate::node::NodeReport {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `available_bytes`")]
    pub fn room(&self) -> u64 {
        self.available_bytes()
    }
}

pub(crate) mod node_operation {
    use crate::node_operation::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `OperationOptions`")]
    pub type How = OperationOptions;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeOperationResult`")]
    pub type Operated = NodeOperationResult;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `RemovalImpact`")]
    pub type Departure = RemovalImpact;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `RebalanceResult`")]
    pub type Rebalanced = RebalanceResult;
}

pub(crate) mod pipeline {
    use crate::pipeline::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `DeclaredOutput`")]
    pub type MadeFile = DeclaredOutput;
}

pub(crate) mod run {
    use crate::run::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `Shard`")]
    pub type Share = Shard;
}

pub(crate) mod space {
    use crate::space::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `SpaceSettings`")]
    pub type DescribeSpace = SpaceSettings;
}

pub(crate) mod tls {
    use crate::tls::*;
    use std::borrow::Cow;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `to_https`")]
    pub fn lifted(url: &str) -> Cow<'_, str> {
        to_https(url)
    }
}

pub(crate) mod token {
    use crate::token::*;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `IssuedToken`")]
    pub type MadeToken = IssuedToken;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `may_be_anonymous`")]
    pub fn may_be_for_all(method: &http::Method, path: &str) -> bool {
        may_be_anonymous(method, path)
    }
}

#[allow(non_upper_case_globals)]
impl crate::token::Allowed {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Always`")]
    pub const Whatever: Self = Self::Always;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `DependsOnState`")]
    pub const ByBooks: Self = Self::DependsOnState;
}
