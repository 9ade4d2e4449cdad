//! API methods for filtering and exporting the audit log.

use crate::{ByteStream, Client, ClientError, generated_requests, search::with_fields};
use microtome_proto::{
    audit::{AuditFilter, AuditFormat, AuditHead, AuditPage},
    page::PageQuery,
};

impl Client {
    /// Fetches a page of `GET /v1/audit`. It can be empty although more pages follow.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator, `unavailable` if a file of the log cannot be read.
    pub async fn search_audit(&self, search: &AuditFilter, query: &PageQuery) -> Result<AuditPage, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::list_audit(), search), query)).await
    }

    /// `GET /v1/audit/exports/{format}`: streams all matching entries.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn export_audit(&self, search: &AuditFilter, format: AuditFormat) -> Result<ByteStream, ClientError> {
        self.stream(with_fields(generated_requests::export_audit(format.as_str()), search)).await
    }

    /// `GET /v1/audit/head`: the newest entry of the hash chain.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn audit_head(&self) -> Result<AuditHead, ClientError> {
        self.send_json(&generated_requests::get_audit_head()).await
    }
}
