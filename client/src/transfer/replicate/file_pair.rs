//! A file that both sides have, and how its holds differ.

use microtome_proto::{MaterialId, Timestamp, hold::PatchHold, material::Material};

/// A file of the source, and the equal file at the target.
#[derive(Debug)]
pub(super) struct FilePair {
    pub(super) original: MaterialId,
    pub(super) copy: MaterialId,
    /// The earlier copy whose place this one has just taken.
    pub(super) completed: Option<MaterialId>,
    /// It only adds protection: the target cannot tell its own holds from copied ones.
    pub(super) missing_hold: Option<PatchHold>,
    pub(super) is_held_only_at_target: bool,
}

impl FilePair {
    pub(super) fn new(original: &Material, copy: &Material) -> Self {
        let covered = copy.hold.keep_until.unwrap_or_default().max(Timestamp::now());
        let mut patch = PatchHold::default();
        if original.hold.keep_until > Some(covered) {
            patch.keep_until = Some(original.hold.keep_until);
        }
        if copy.hold.legal_hold.is_none() {
            patch.legal_hold = original.hold.legal_hold.clone().map(Some);
        }
        Self {
            original: original.id.clone(),
            copy: copy.id.clone(),
            completed: None,
            missing_hold: (patch != PatchHold::default()).then_some(patch),
            is_held_only_at_target: is_held(copy) && !is_held(original),
        }
    }
}

pub(super) fn is_held(file: &Material) -> bool {
    file.hold.legal_hold.is_some() || file.hold.keep_until > Some(Timestamp::now())
}
