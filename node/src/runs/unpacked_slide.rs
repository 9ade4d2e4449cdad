//! Unpacks a slide of several files, so that a program can open it with OpenSlide or Bio-Formats.

use super::{attempt_state::AttemptHandle, error::AttemptError, input::LocalInput};
use crate::{replicas::store::ReplicaStore, spawn_helpers::blocking};
use microtome_slide::{SlideArchive, SlideError};
use std::{fs, io, ops::ControlFlow, path::PathBuf};

pub(super) struct UnpackedSlide {
    pub(super) folder: PathBuf,
    /// The path in the folder by which programs open the slide.
    pub(super) main_file: String,
}

impl UnpackedSlide {
    /// `folder` must not exist yet.
    pub(super) async fn write(
        store: &ReplicaStore,
        input: &LocalInput,
        folder: PathBuf,
        handle: &AttemptHandle,
    ) -> Result<Self, AttemptError> {
        let reserved = store.space.with_room(|| store.space.try_reserve(input.size)).await;
        let reservation = reserved.map_err(|error| AttemptError::Rejected(error.to_string()))?;
        let (source, size, name, progress) = (input.source(), input.size, input.name.clone(), handle.clone());
        let unpack = move || -> Result<Self, SlideError> {
            let source = source?;
            let archive = SlideArchive::open(source.as_ref())?;
            fs::create_dir_all(&folder)?;
            archive.unpack(source.as_ref(), &folder, |written| {
                reservation.set_left(size.saturating_sub(written));
                progress.set_label(&format!("unpacking {name}: {} %", written * 100 / size));
                match progress.step(0.0) {
                    ControlFlow::Continue(()) => Ok(()),
                    ControlFlow::Break(()) => Err(io::ErrorKind::Interrupted.into()),
                }
            })?;
            progress.set_label("running");
            Ok(Self { folder, main_file: archive.main_file().unwrap_or_default() })
        };
        match blocking(move || Ok(unpack())).await.map_err(SlideError::Io).flatten() {
            Ok(unpacked) => Ok(unpacked),
            Err(SlideError::Io(error)) if error.kind() == io::ErrorKind::Interrupted => Err(AttemptError::Stopped),
            Err(error) => Err(input.attempt_error(&error)),
        }
    }
}
