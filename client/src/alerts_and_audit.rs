//! API methods for alerts, and for filtering and exporting the audit log.

use crate::{ByteStream, Client, ClientError, search::with_fields, transport::Call};
use microtome_proto::{
    account::AuditEntry,
    alert::Alerts,
    audit::{AuditFilter, AuditFormat},
    page::{Page, PageQuery},
};

impl Client {
    /// `GET /v1/alerts`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn alerts(&self) -> Result<Alerts, ClientError> {
        self.send_json(&Call::get("/v1/alerts")).await
    }

    /// Fetches a page of `GET /v1/audit`. It can be empty although more pages follow.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn filtered_audit(
        &self,
        filter: &AuditFilter,
        query: &PageQuery,
    ) -> Result<Page<AuditEntry>, ClientError> {
        self.send_json(&with_fields(with_fields(Call::get("/v1/audit"), filter), query)).await
    }

    /// `GET /v1/audit/exports/{format}`: streams all matching entries.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn export_audit(&self, filter: &AuditFilter, format: AuditFormat) -> Result<ByteStream, ClientError> {
        let format = format.as_str();
        self.stream(with_fields(Call::get(format!("/v1/audit/exports/{format}")), filter)).await
    }
}
