//! Avoids uploading the same file twice.

use crate::{
    core::{
        command::Actor,
        materials::dedup::{DedupQuery, find_duplicate},
    },
    http::App,
};
use microtome_proto::{
    MaterialId, Problem,
    material::{CreateMaterial, StorageOptions},
};
use microtome_server::auth::Caller;

impl App {
    /// Finds an existing material with the announced hash at the requested location, and raises its population to the
    /// requested one.
    pub(crate) async fn find_existing(
        &self,
        caller: &Caller,
        by: Option<&Actor>,
        params: &CreateMaterial,
        terms: &StorageOptions,
    ) -> Result<Option<MaterialId>, Problem> {
        let Some(blake3) = params.blake3.as_deref().filter(|_| params.origin.is_none()) else { return Ok(None) };
        let blake3 = crate::http::validate::blake3(blake3)?;
        self.group.linearize().await?;
        let subject = self.subject(caller)?;
        let population = params.population.unwrap_or(1);
        let query = DedupQuery { terms, size: params.size, blake3: &blake3, population };
        let Some(id) = self.read_state(|view| find_duplicate(view, &subject, &query))? else { return Ok(None) };
        if self.local_material(&id)?.population < population {
            self.set_population(by.cloned(), &id, population).await?;
        }
        Ok(Some(id))
    }
}
