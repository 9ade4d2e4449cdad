//! The names that released versions had.

use crate::{Client, ClientError, TlsConfig};
use microtome_proto::space::{PatchSpace, Space};

#[doc(hidden)]
#[deprecated(note = "renamed to `Client`")]
pub type Cluster = Client;

#[doc(hidden)]
#[deprecated(note = "renamed to `TlsConfig`")]
pub type Encryption = TlsConfig;

impl Client {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `put_space`")]
    pub async fn describe_space(&self, name: &str, description: &PatchSpace) -> Result<Space, ClientError> {
        self.put_space(name, description).await
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `delete_space`")]
    pub async fn forget_space(&self, name: &str) -> Result<(), ClientError> {
        self.delete_space(name).await
    }
}
