//! Avoids uploading the same file twice.

use super::App;
use crate::core::same::{Sought, same};
use microtome_proto::{
    MaterialId, Problem,
    material::{CreateMaterial, Terms},
};
use microtome_server::auth::Asker;

impl App {
    /// Finds an existing material with the announced hash at the requested location.
    pub(super) async fn same_file(
        &self,
        asker: &Asker,
        wanted: &CreateMaterial,
        terms: &Terms,
    ) -> Result<Option<MaterialId>, Problem> {
        let Some(blake3) = wanted.blake3.as_deref().filter(|_| wanted.origin.is_none()) else { return Ok(None) };
        let blake3 = super::check::blake3(blake3)?;
        self.group.linearize().await?;
        let principal = self.principal(asker)?;
        let population = wanted.population.unwrap_or(1);
        let sought = Sought { terms, size: wanted.size, blake3: &blake3, population };
        self.books(|view| same(view, &principal, &sought))
    }
}
