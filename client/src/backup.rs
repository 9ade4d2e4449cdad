//! Backups of the cluster state.

use crate::{ByteStream, Client, ClientError, transport::Call};

impl Client {
    /// `GET /v1/cluster/backup`: streams a backup file, which ends with a hash of its contents.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn backup(&self) -> Result<ByteStream, ClientError> {
        self.stream(Call::get("/v1/cluster/backup".to_owned())).await
    }
}
