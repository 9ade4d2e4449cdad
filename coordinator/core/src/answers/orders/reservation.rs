//! What a node is told about an upload that it is to receive, to join from parts, or to take the second copy of.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, replicas::ReplicaRecord},
            nodes::Nodes,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::second_copies::choice::Wanted,
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{Reserve, SIZE_DEFERRED, UploadContext},
};

impl MaterialRecord {
    /// Returns the reservation for the replica with this generation.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn reservation(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        generation: Generation,
    ) -> Result<Reserve, StateError> {
        let is_second = |replica: &ReplicaRecord| replica.generation == generation;
        let mut follows = None;
        if self.second_copy().is_some_and(is_second)
            && let Some(first) = self.uploaded_to()
        {
            follows = view.get_record::<Nodes>(&first.node)?.map(|node| node.url);
        }
        let is_new = self.blake3.is_none();
        let belonging = UploadContext {
            space: self.spec.terms.space.clone(),
            case: self.spec.terms.case.clone(),
            is_output: self.origin.is_some(),
            is_single_request: is_new && self.is_single_request,
            wants_two_copies: self.awaits_second_copy || (is_new && Wanted::of(view, &self.spec)? == Wanted::TwoCopies),
        };
        Ok(Reserve {
            material: id.clone(),
            generation,
            size: if self.lacks_size() { SIZE_DEFERRED } else { self.size },
            name: self.spec.name.clone(),
            media_type: self.spec.media_type.clone(),
            blake3: self.blake3.clone().or_else(|| self.expected_blake3.clone()),
            concat: self.concat_header(),
            owner: self.spec.owner.clone(),
            metadata: None,
            belonging,
            gives_back: false,
            description: Some(self.first_description(view)?),
            follows,
        })
    }
}
