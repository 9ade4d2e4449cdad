//! Defines which host files a program can see, through mounts or, without namespaces, Landlock rules.

use super::Invocation;
use crate::sandbox::launcher_protocol::LaunchRequest;
use microtome_proto::pipeline::{ENVIRONMENT, PACKAGE};
use std::{io, path::PathBuf};

/// The system's folders.
pub(super) const SYSTEM: &[&str] = &["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32"];
/// Host configuration that programs need: library cache, alternatives, time zone and fonts.
pub(super) const CONFIGURATION: &[&str] = &["/etc/ld.so.cache", "/etc/alternatives", "/etc/localtime", "/etc/fonts"];
/// Variables that programs expect.
const DEFAULT_ENVIRONMENT: &[(&str, &str)] =
    &[("PATH", "/usr/local/bin:/usr/bin:/bin"), ("LANG", "C.UTF-8"), ("USER", "nobody")];

/// Returns the request for a launcher in namespaces, where everything visible may be read.
pub(super) fn namespaced_request(invocation: &Invocation<'_>) -> LaunchRequest {
    let written = invocation.layout.write.iter().map(|bind| PathBuf::from(&bind.guest));
    let mut own = vec![("HOME", "/tmp"), ("TMPDIR", "/tmp")];
    if invocation.layout.read.iter().any(|bind| bind.guest == ENVIRONMENT) {
        own.extend([("PATH", "/environment/bin:/usr/local/bin:/usr/bin:/bin"), ("CONDA_PREFIX", ENVIRONMENT)]);
    }
    LaunchRequest {
        command: invocation.command.to_vec(),
        folder: PathBuf::from(PACKAGE),
        environment: environment(own.into_iter(), invocation),
        read: vec![PathBuf::from("/")],
        write: written.chain([PathBuf::from("/dev")]).collect(),
        resources: invocation.resources,
        has_loopback: true,
        ports: invocation.layout.ports().iter().map(|port| port.number).collect(),
    }
}

/// Returns the request for a launcher without namespaces. `MICROTOME_ROOT` names the folder that stands in for `/`.
pub(super) fn unconfined_request(invocation: &Invocation<'_>, read: &[PathBuf]) -> io::Result<LaunchRequest> {
    let layout = invocation.layout;
    let root = layout.create_symlink_root()?;
    let here = |inside: &str| layout.write.iter().find(|bind| bind.guest == inside).map(|bind| bind.host.clone());
    let tmp = here("/tmp").unwrap_or_default().to_string_lossy().into_owned();
    let root_text = root.to_string_lossy().into_owned();
    let own = [("HOME", &*tmp), ("TMPDIR", &tmp), ("MICROTOME_ROOT", &root_text)];
    let environment = environment(own.into_iter(), invocation);
    let system = SYSTEM.iter().chain(CONFIGURATION).chain(&["/proc", "/dev", "/etc/passwd", "/etc/group"]);
    let given = layout.read.iter().map(|bind| bind.host.clone());
    Ok(LaunchRequest {
        command: invocation.command.to_vec(),
        folder: layout.package.clone(),
        environment,
        read: system.map(PathBuf::from).chain(given).chain(read.iter().cloned()).chain([root]).collect(),
        write: layout.writable_folders().into_iter().chain(["/dev".into()]).collect(),
        resources: invocation.resources,
        has_loopback: false,
        ports: Vec::new(),
    })
}

/// The task's variables come last and override the defaults.
fn environment<'a>(
    own: impl Iterator<Item = (&'a str, &'a str)>,
    invocation: &Invocation<'_>,
) -> Vec<(String, String)> {
    let defaults =
        DEFAULT_ENVIRONMENT.iter().copied().chain(own).map(|(name, value)| (name.to_owned(), value.to_owned()));
    defaults.chain(invocation.environment.iter().cloned()).collect()
}
