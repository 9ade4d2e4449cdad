//! API methods for a standby. They are hidden like their types, which only `replicate` is meant to use.

use crate::{Client, ClientError, generated_requests, search::with_fields};
use bytes::Bytes;
use microtome_proto::{
    MaterialId,
    material::Material,
    standby::{Conflict, MissingFiles, PageOptions, StandBy, StandbyState, TakeOver, TakenPage},
};

#[doc(hidden)]
impl Client {
    pub async fn standby_state(&self) -> Result<StandbyState, ClientError> {
        self.send_json(&generated_requests::show_standby()).await
    }

    pub async fn stand_by(&self, request: &StandBy) -> Result<StandbyState, ClientError> {
        self.send_json(&generated_requests::stand_by(request)?).await
    }

    pub async fn take_over(&self, request: TakeOver) -> Result<StandbyState, ClientError> {
        self.send_json(&generated_requests::take_over(&request)?).await
    }

    pub async fn read_records(&self, position: &str) -> Result<Bytes, ClientError> {
        Ok(self.send(&generated_requests::read_records().query("position", Some(position))).await?.body)
    }

    pub async fn take_records(&self, page: Bytes, options: PageOptions) -> Result<TakenPage, ClientError> {
        self.send_json(&with_fields(generated_requests::take_records(), &options).bytes(page)).await
    }

    /// Joins the pages until they have `count` files.
    pub async fn missing_files(&self, count: usize) -> Result<MissingFiles, ClientError> {
        let mut all: MissingFiles = self.send_json(&generated_requests::list_missing_files()).await?;
        while all.next_cursor.is_some() && all.items.len() < count {
            let page: MissingFiles =
                self.send_json(&generated_requests::list_missing_files().query("after", all.next_cursor)).await?;
            all.items.extend(page.items);
            all.next_cursor = page.next_cursor;
        }
        all.items.sort_by(|one, other| one.id.cmp(&other.id));
        all.items.dedup_by(|one, other| one.id == other.id);
        Ok(all)
    }

    pub async fn refill(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::refill_material(id)).await
    }

    pub async fn conflicts(&self) -> Result<Vec<Conflict>, ClientError> {
        self.send_json(&generated_requests::list_conflicts()).await
    }

    pub async fn dismiss_conflict(&self, id: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::dismiss_conflict(id)).await
    }
}
