//! Reads what a program needs to use GPUs from a Container Device Interface (CDI) file.
//!
//! The sandbox applies the file itself, for processes and containers alike. It runs no hooks: NVIDIA's write to the root
//! file system, which is read-only here. They only add links to libraries, so those are mounted instead.

use serde::Deserialize;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Devices, driver files and variables for a set of GPUs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GpuAccess {
    /// Paths of device files on the host and in the sandbox.
    pub(super) devices: Vec<(PathBuf, String)>,
    /// Paths of read-only files on the host and in the sandbox.
    pub(super) files: Vec<(PathBuf, String)>,
    /// Environment variables.
    pub variables: Vec<(String, String)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    devices: Vec<Device>,
    #[serde(default)]
    container_edits: Edits,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Device {
    name: String,
    container_edits: Edits,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Edits {
    env: Vec<String>,
    device_nodes: Vec<MappedPath>,
    mounts: Vec<MappedPath>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MappedPath {
    #[serde(alias = "containerPath")]
    path: String,
    host_path: Option<PathBuf>,
}

impl MappedPath {
    fn pair(&self) -> (PathBuf, String) {
        (self.host_path.clone().unwrap_or_else(|| PathBuf::from(&self.path)), self.path.clone())
    }
}

impl GpuAccess {
    /// Reads the devices with these names from a CDI file in JSON. Blocks.
    ///
    /// # Errors
    /// Returns a message for the operator.
    pub fn read(cdi_file: &Path, names: &[String]) -> Result<Self, String> {
        let file = cdi_file.display();
        let text = fs::read(cdi_file).map_err(|error| format!("cannot read {file}: {error}"))?;
        let spec: Spec = serde_json::from_slice(&text).map_err(|error| {
            format!("{file} is not a CDI file in JSON ({error}): use 'nvidia-ctk cdi generate --format=json'")
        })?;
        let mut all = vec![&spec.container_edits];
        for name in names {
            let device = spec.devices.iter().find(|device| device.name == *name);
            all.push(&device.ok_or_else(|| format!("{file} has no device '{name}'"))?.container_edits);
        }
        let mut access = Self::default();
        for edits in all {
            let variables = edits.env.iter().filter_map(|variable| variable.split_once('='));
            access.variables.extend(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
            access.devices.extend(edits.device_nodes.iter().map(MappedPath::pair));
            for (host, guest) in edits.mounts.iter().map(MappedPath::pair) {
                let folder = guest.rsplit_once('/').map_or("", |(folder, _)| folder);
                access.files.extend(links_to(&host).map(|link| (host.clone(), format!("{folder}/{link}"))));
                access.files.push((host, guest));
            }
        }
        for paths in [&mut access.devices, &mut access.files] {
            paths.sort_by(|one, other| one.1.cmp(&other.1));
            paths.dedup_by(|one, other| one.1 == other.1);
        }
        Ok(access)
    }
}

/// Returns the shorter names of a library that link to it, such as `libcuda.so.1` for `libcuda.so.550.54`.
fn links_to(library: &Path) -> impl Iterator<Item = String> {
    let name = library.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let stem = name.split_once(".so.").map(|(stem, _)| format!("{stem}.so"));
    let names = stem
        .into_iter()
        .flat_map(|stem| (0..10).map(|major| format!("{stem}.{major}")).chain([stem.clone()]).collect::<Vec<_>>());
    names.filter(move |name| {
        fs::canonicalize(library.with_file_name(name))
            .is_ok_and(|to| fs::canonicalize(library).is_ok_and(|own| own == to))
    })
}
