//! API methods for filtering and exporting the audit log.

use crate::{ByteStream, Client, ClientError, generated_requests, search::with_fields};
use microtome_proto::{
    account::AuditEntry,
    audit::{AuditFilter, AuditFormat, AuditHead, AuditPage, AuditSearch, ChainedEntry},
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
        self.export_audit_search(&AuditSearch::new(filter.clone(), None), format).await
    }

    /// Like [`Self::filtered_audit`], also by case, and with the entries' names and hashes.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator, `unavailable` if a file of the log cannot be read.
    pub async fn search_audit(
        &self,
        search: &AuditSearch,
        query: &PageQuery,
    ) -> Result<Page<ChainedEntry>, ClientError> {
        Ok(self.search_audit_extended(search, query).await?.base)
    }

    /// Like [`Self::search_audit`], with what is known of the search's names.
    pub async fn search_audit_extended(
        &self,
        search: &AuditSearch,
        query: &PageQuery,
    ) -> Result<AuditPage, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::list_audit(), search), query)).await
    }

    /// Like [`Self::export_audit`], also by case.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn export_audit_search(
        &self,
        search: &AuditSearch,
        format: AuditFormat,
    ) -> Result<ByteStream, ClientError> {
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
