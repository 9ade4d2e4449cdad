//! API methods for spaces and their files.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    limits::PAGE_ITEMS_MAX,
    material::Material,
    page::{Page, PageQuery},
    space::{ArrivalNotice, FilesQuery, PatchSpace, Space, SpaceFile, SpaceFiles},
};
use unicode_normalization::UnicodeNormalization as _;

impl Client {
    /// Fetches a page of `GET /v1/spaces`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn spaces(&self, query: &PageQuery) -> Result<Page<Space>, ClientError> {
        self.page(generated_requests::list_spaces(), query).await
    }

    /// `GET /v1/spaces/{space}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn space(&self, name: &str) -> Result<Space, ClientError> {
        self.send_json(&generated_requests::show_space(name)).await
    }

    /// `PUT /v1/spaces/{space}`: creates a space or replaces its settings.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn put_space(&self, name: &str, description: &PatchSpace) -> Result<Space, ClientError> {
        self.send_json(&generated_requests::describe_space(name, description)?).await
    }

    /// `PATCH /v1/spaces/{space}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn patch_space(&self, name: &str, patch: &PatchSpace) -> Result<Space, ClientError> {
        self.send_json(&generated_requests::update_space(name, patch)?).await
    }

    /// `POST /v1/spaces/{space}/arrivals`: sends one notification that files have arrived.
    ///
    /// # Errors
    /// `bad_request` if a recipient is not allowed.
    pub async fn notify_arrival(&self, space: &str, notice: &ArrivalNotice) -> Result<(), ClientError> {
        self.send(&generated_requests::tell_arrival(space, notice)?.idempotent()).await.map(drop)
    }

    /// `DELETE /v1/spaces/{space}`.
    ///
    /// # Errors
    /// `conflict` if the space is not empty.
    pub async fn delete_space(&self, name: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_space(name)).await
    }

    /// Fetches a page of the materials in a space.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn materials_in(&self, space: &str, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        let call = generated_requests::list_materials().query("space", Some(space));
        self.page(call, query).await
    }

    /// Fetches a page of `GET /v1/spaces/{space}/files`.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn files(&self, space: &str, query: &FilesQuery) -> Result<SpaceFiles, ClientError> {
        let FilesQuery { prefix, whole_names, delimiter, limit, cursor } = query;
        let call = generated_requests::list_files_of_space(space).query("prefix", prefix.as_deref());
        let call = call.query("whole_names", whole_names.then_some(true));
        let call = call.query("delimiter", delimiter.as_deref()).query("limit", *limit);
        self.send_json(&call.query("cursor", cursor.as_deref())).await
    }

    /// Returns the file with this key, in either Unicode normalisation form.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn file_under(&self, space: &str, key: &str) -> Result<Option<SpaceFile>, ClientError> {
        // Keys are listed in order, so an exact match is the first with its prefix. The other normalisation form (macOS
        // writes NFD, most others NFC) may come after all keys that start with this form.
        let limit = if key.is_ascii() { 1 } else { PAGE_ITEMS_MAX };
        let mut query = FilesQuery { prefix: Some(key.to_owned()), limit: Some(limit), ..FilesQuery::default() };
        let mut found: Option<SpaceFile> = None;
        loop {
            let page = self.files(space, &query).await?;
            let same = found.into_iter().chain(page.items).filter(|file| file.key.nfc().eq(key.nfc()));
            // If both forms exist they are separate files, so prefer the exact match.
            found = same.max_by_key(|file| file.key == key);
            let is_exact = found.as_ref().is_some_and(|file| file.key == key);
            if is_exact || key.is_ascii() || page.next_cursor.is_none() {
                return Ok(found);
            }
            query.cursor = page.next_cursor;
        }
    }
}
