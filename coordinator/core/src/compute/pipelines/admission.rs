//! Decides which pipelines may be installed, and which layer they can reuse.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::pipelines::{Pipelines, title_in},
        state::reader::{StateReader, TableReader as _},
    },
    storage::spaces::lookup::space_or_default,
};
use microtome_proto::{
    limits::PIPELINES_MAX,
    pipeline::{Layer, Manifest},
};

/// Checks a manifest, if it is known yet, against the limits of a space.
///
/// # Errors
/// Fails if the state cannot be read. The inner error is a message for the user.
pub fn check_space_limits(
    view: &dyn StateReader,
    space: Option<&str>,
    manifest: Option<&Manifest>,
) -> Result<Result<(), String>, StateError> {
    let Some(space) = space else { return Ok(Ok(())) };
    Ok(match space_or_default(view, space)?.settings.pipelines {
        Some(limits) => manifest.map_or(Ok(()), |manifest| limits.check(manifest, space)),
        None => Err(format!(
            "the space '{space}' may not have pipelines: an administrator allows them with 'microtome spaces set --pipelines'"
        )),
    })
}

/// Checks that a version is not installed yet and within the limits.
///
/// # Errors
/// Fails if the state cannot be read. The inner error is a message for the user.
pub fn check_version(
    view: &dyn StateReader,
    space: Option<&str>,
    manifest: &Manifest,
) -> Result<Result<(), String>, StateError> {
    let title = title_in(space, manifest);
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        if record.title().as_ref() == Some(&title) {
            return Ok(Err(format!(
                "{title} is installed already, as {id}: for an edited one, raise its version, or give --bump"
            )));
        }
    }
    check_space_limits(view, space, Some(manifest))
}

/// Checks that the cluster, or a space, has room for another pipeline.
///
/// # Errors
/// Fails if the state cannot be read. The inner error is a message for the user.
pub fn check_count(view: &dyn StateReader, space: Option<&str>) -> Result<Result<(), String>, StateError> {
    let mut count = 0;
    for entry in view.scan_records::<Pipelines>(&[], None) {
        count += usize::from(entry?.1.options.space.as_deref() == space);
    }
    Ok(if count < PIPELINES_MAX {
        Ok(())
    } else {
        Err(format!("{PIPELINES_MAX} pipelines are installed: remove one first"))
    })
}

/// Returns the layers that a pipeline of `space` may use: those of this space and of administrators. A source hash is
/// only the installer's claim, so layers of other spaces are not trusted.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn shared_layers(view: &dyn StateReader, space: Option<&str>) -> Result<Vec<Layer>, StateError> {
    let mut layers = Vec::new();
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let record = entry?.1;
        if record.installed.is_some() && record.options.space.as_deref().is_none_or(|other| Some(other) == space) {
            layers.extend(record.options.layer);
        }
    }
    Ok(layers)
}
