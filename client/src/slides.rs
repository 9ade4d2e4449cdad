//! API methods for the properties and tiles of slides.

use crate::{ByteStream, Client, ClientError, generated_requests};
use bytes::Bytes;
use microtome_proto::{
    MaterialId,
    slide::{DicomInstanceList, SlideFileList, SlideInfo},
};

/// A tile received from a node.
#[derive(Debug, Clone)]
pub struct Tile {
    /// The whole JPEG.
    pub jpeg: Bytes,
    /// Whether the tile is the stored JPEG data, without re-encoding.
    pub native: bool,
    /// Base URL of the node that served the tile.
    pub server: String,
}

impl Client {
    /// `GET /v1/materials/{id}/slide`.
    ///
    /// # Errors
    /// Error codes include `not_a_slide` and `unsupported_slide`.
    pub async fn slide_info(&self, id: &MaterialId) -> Result<SlideInfo, ClientError> {
        self.send_json(&generated_requests::get_slide(id)).await
    }

    /// `GET /v1/materials/{id}/files`.
    ///
    /// # Errors
    /// Error codes include `not_a_slide`.
    pub async fn slide_files(&self, id: &MaterialId) -> Result<SlideFileList, ClientError> {
        self.send_json(&generated_requests::list_slide_files(id)).await
    }

    /// `GET /v1/materials/{id}/dicom`.
    ///
    /// # Errors
    /// Error codes include `not_a_slide`.
    pub async fn dicom_instances(&self, id: &MaterialId) -> Result<DicomInstanceList, ClientError> {
        self.send_json(&generated_requests::list_dicom_instances(id)).await
    }

    /// `GET /v1/materials/{id}/dicom/{uid}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn dicom_instance(&self, id: &MaterialId, uid: &str) -> Result<ByteStream, ClientError> {
        self.stream(generated_requests::get_dicom_instance(id, uid)).await
    }

    /// Fetches a tile of the slide's native grid from the node at `from`, or from any replica.
    ///
    /// # Errors
    /// Error codes include `outside_slide` and `damaged_slide`.
    pub async fn tile(
        &self,
        from: Option<&str>,
        id: &MaterialId,
        level: usize,
        column: u32,
        row: u32,
    ) -> Result<Tile, ClientError> {
        let call = generated_requests::get_tile(id, level, column, row);
        let response = self.send(&if let Some(base) = from { call.at(base) } else { call }).await?;
        let native = response.headers.get("microtome-tile").is_some_and(|kind| kind == "native");
        Ok(Tile { jpeg: response.body, native, server: response.server })
    }
}
