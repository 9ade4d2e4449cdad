//! API methods for filtering and exporting the audit log.

use crate::{ByteStream, Client, ClientError, generated_requests, search::with_fields};
use microtome_proto::{
    account::AuditEntry,
    audit::{AuditFilter, AuditFormat},
    page::{Page, PageQuery},
};

impl Client {
    /// Fetches a page of `GET /v1/audit`. It can be empty although more pages follow.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn filtered_audit(
        &self,
        filter: &AuditFilter,
        query: &PageQuery,
    ) -> Result<Page<AuditEntry>, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::list_audit(), filter), query)).await
    }

    /// `GET /v1/audit/exports/{format}`: streams all matching entries.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn export_audit(&self, filter: &AuditFilter, format: AuditFormat) -> Result<ByteStream, ClientError> {
        let format = format.as_str();
        self.stream(with_fields(generated_requests::export_audit(format), filter)).await
    }
}
