//! API methods for the properties and tiles of slides.

use crate::{Client, ClientError, generated_requests};
use bytes::Bytes;
use microtome_proto::{MaterialId, slide::SlideInfo};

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
