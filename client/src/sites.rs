//! API methods for replications to and from other clusters.

use crate::{Client, ClientError, generated_requests, search::with_fields};
use microtome_proto::{
    copies::{ChangesQuery, CopiedWork, ScopeChanges},
    page::Page,
    site::{Site, SiteReport, SiteSettings},
};

impl Client {
    /// `GET /v1/sites`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn sites(&self) -> Result<Page<Site>, ClientError> {
        self.send_json(&generated_requests::list_sites()).await
    }

    /// `PUT /v1/sites`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `upgrading`.
    pub async fn register_site(&self, settings: &SiteSettings) -> Result<Site, ClientError> {
        self.send_json(&generated_requests::register_site(settings)?).await
    }

    /// `PATCH /v1/sites`.
    ///
    /// # Errors
    /// `not_found` if the replication is not registered.
    pub async fn report_site(&self, report: &SiteReport) -> Result<(), ClientError> {
        self.send(&generated_requests::report_site(report)?).await.map(drop)
    }

    #[doc(hidden)]
    pub async fn scope_changes(&self, query: &ChangesQuery) -> Result<ScopeChanges, ClientError> {
        self.send_json(&with_fields(generated_requests::list_scope_changes(), query)).await
    }

    #[doc(hidden)]
    pub async fn copy_work(&self, work: &CopiedWork) -> Result<(), ClientError> {
        self.send(&generated_requests::copy_work(work)?).await.map(drop)
    }

    /// `DELETE /v1/sites/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn forget_site(&self, id: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::forget_site(id)).await
    }
}
