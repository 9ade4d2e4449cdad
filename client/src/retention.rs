//! The API methods for the holds of cases and spaces.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    hold::{ChangePlaceHold, PlaceHold},
    material::Material,
    page::{Page, PageQuery},
};

impl Client {
    /// Fetches a page of `GET /v1/holds`.
    pub async fn held_places(&self, query: &PageQuery) -> Result<Page<PlaceHold>, ClientError> {
        self.page(generated_requests::list_holds(), query).await
    }

    /// Fetches a page of `GET /v1/holds/materials`.
    pub async fn held_materials(&self, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        self.page(generated_requests::list_held_materials(), query).await
    }

    /// `POST /v1/holds`.
    pub async fn change_place_hold(&self, change: &ChangePlaceHold) -> Result<PlaceHold, ClientError> {
        self.send_json(&generated_requests::change_hold(change)?).await
    }
}
