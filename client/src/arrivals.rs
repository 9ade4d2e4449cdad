//! API methods for what a sender has sent.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    Code, LastingId, MaterialId,
    arrival::{ArrivedFile, ArrivedFiles, FollowOriginal, RenameFile, SentMaterials},
    limits::PAGE_ITEMS_MAX,
    material::Material,
    page::Page,
};

impl Client {
    /// Returns all pages of `GET /v1/spaces/{space}/arrivals`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn all_arrivals(&self, space: &str, prefix: &str) -> Result<Vec<ArrivedFile>, ClientError> {
        let mut all = Vec::new();
        let mut cursor = None;
        loop {
            let call = generated_requests::list_arrivals(space).query("prefix", Some(prefix));
            let page: ArrivedFiles =
                self.send_json(&call.query("limit", Some(PAGE_ITEMS_MAX)).query("cursor", cursor)).await?;
            all.extend(page.items);
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(all);
            }
        }
    }

    /// `POST /v1/spaces/{space}/renames`. Returns `false` if there is no such file that the caller may rename.
    ///
    /// # Errors
    /// Error codes include `conflict`.
    pub async fn rename_file(&self, space: &str, request: &RenameFile) -> Result<bool, ClientError> {
        match self.send(&generated_requests::rename_file(space, request)?).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden)) => Ok(false),
            renamed => renamed.map(|_| true),
        }
    }

    /// `GET /v1/copies`. With `blake3` it adds such files from the trash of `space`, or else of the cases.
    ///
    /// # Errors
    /// `forbidden` for a token that only allows uploads.
    pub async fn copies(
        &self,
        identity: &LastingId,
        blake3: Option<&str>,
        space: Option<&str>,
    ) -> Result<Vec<Material>, ClientError> {
        let request = generated_requests::find_copies()
            .query("identity", Some(identity))
            .query("blake3", blake3)
            .query("space", space);
        Ok(self.send_json::<Page<Material>>(&request).await?.items)
    }

    /// `POST /v1/materials/{id}/follow`.
    ///
    /// # Errors
    /// `conflict` if somebody has moved the copy meanwhile.
    pub async fn follow_original(&self, copy: &MaterialId, request: &FollowOriginal) -> Result<(), ClientError> {
        self.send(&generated_requests::follow_original(copy, request)?).await.map(drop)
    }

    /// `POST /v1/arrivals/lost`, for any number of uploads.
    ///
    /// # Errors
    /// `forbidden` for a token that only allows uploads.
    pub async fn lost_uploads(&self, sent: &[MaterialId]) -> Result<Vec<MaterialId>, ClientError> {
        let mut lost = Vec::new();
        for some in sent.chunks(PAGE_ITEMS_MAX as usize) {
            let mut request = SentMaterials::default();
            request.materials = some.to_vec();
            let found: SentMaterials = self.send_json(&generated_requests::find_lost_uploads(&request)?).await?;
            lost.extend(found.materials);
        }
        Ok(lost)
    }
}
