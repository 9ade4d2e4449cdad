//! Several calls of one kind in one request.

use serde::{Deserialize, Serialize};

/// The response has a result for each call, in the same order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CombinedCalls<C> {
    /// The calls, which the server executes concurrently.
    pub calls: Vec<C>,
}
