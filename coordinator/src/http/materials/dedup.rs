//! Avoids uploading the same file twice.

use crate::{
    core::materials::dedup::{DedupQuery, find_duplicate},
    http::App,
};
use microtome_proto::{
    MaterialId, Problem,
    material::{CreateMaterial, StorageOptions},
};
use microtome_server::auth::Caller;

impl App {
    /// Finds an existing material with the announced hash at the requested location.
    pub(crate) async fn find_existing(
        &self,
        caller: &Caller,
        params: &CreateMaterial,
        terms: &StorageOptions,
    ) -> Result<Option<MaterialId>, Problem> {
        let Some(blake3) = params.blake3.as_deref().filter(|_| params.origin.is_none()) else { return Ok(None) };
        let blake3 = crate::http::validate::blake3(blake3)?;
        self.group.linearize().await?;
        let subject = self.subject(caller)?;
        let population = params.population.unwrap_or(1);
        let query = DedupQuery { terms, size: params.size, blake3: &blake3, population };
        self.read_state(|view| find_duplicate(view, &subject, &query))
    }
}
