//! Defines which host files a program can see, through bubblewrap mounts or, without namespaces, Landlock rules.

use super::{super::layout::SandboxLayout, Invocation, LaunchRequest};
use microtome_proto::pipeline::{ENVIRONMENT, PACKAGE};
use std::{
    ffi::{OsStr, OsString},
    fs, io,
    path::{Path, PathBuf},
};

/// Path of the launcher in the sandbox.
const LAUNCHER: &str = "/run/microtome/launcher";
/// User and group id in the sandbox.
const NOBODY: &str = "65534";
/// The system's folders.
const SYSTEM: &[&str] = &["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32"];
/// Host configuration that programs need: library cache, alternatives, time zone and fonts.
const CONFIGURATION: &[&str] = &["/etc/ld.so.cache", "/etc/alternatives", "/etc/localtime", "/etc/fonts"];
/// Variables that programs expect.
const DEFAULT_ENVIRONMENT: &[(&str, &str)] =
    &[("PATH", "/usr/local/bin:/usr/bin:/bin"), ("LANG", "C.UTF-8"), ("USER", "nobody")];

/// Returns bubblewrap's arguments, ending with the launcher. The root starts empty and is remounted read-only at the
/// end.
pub(super) fn bwrap_args(launcher: &Path, read: &[PathBuf], layout: &SandboxLayout) -> io::Result<Vec<OsString>> {
    let mut options = Vec::new();
    let mut add = |args: &[&dyn AsRef<OsStr>]| options.extend(args.iter().map(|word| word.as_ref().to_owned()));
    add(&[&"--unshare-all", &"--unshare-user", &"--uid", &NOBODY, &"--gid", &NOBODY, &"--hostname", &"pipeline"]);
    // The launcher is the first process.
    add(&[&"--new-session", &"--as-pid-1", &"--cap-drop", &"ALL"]);
    for folder in SYSTEM {
        match fs::read_link(folder) {
            Ok(target) => add(&[&"--symlink", &target, folder]),
            Err(_) => add(&[&"--ro-bind-try", folder, folder]),
        }
    }
    // If the node runs as root, the kernel treats the program as root too and would let it write to /proc/sys.
    add(&[&"--proc", &"/proc", &"--ro-bind", &"/proc/sys", &"/proc/sys", &"--dev", &"/dev"]);
    for (host, guest) in &layout.gpus.devices {
        add(&[&"--dev-bind", host, guest]);
    }
    add(&[&"--remount-ro", &"/dev"]);
    if !layout.gpus.devices.is_empty() {
        // Drivers look for their cards there.
        add(&[&"--ro-bind", &"/sys", &"/sys"]);
    }
    for (host, guest) in &layout.gpus.files {
        if !SYSTEM.iter().any(|folder| Path::new(guest).starts_with(folder)) {
            add(&[&"--ro-bind-try", host, guest]);
        }
    }
    for path in CONFIGURATION {
        if let Ok(file) = fs::canonicalize(path) {
            add(&[&"--ro-bind", &file, path]);
        }
    }
    let generated = [
        ("hosts", "127.0.0.1 localhost pipeline\n".to_owned()),
        ("passwd", format!("nobody:x:{NOBODY}:{NOBODY}:nobody:/tmp:/bin/sh\n")),
        ("group", format!("nogroup:x:{NOBODY}:\n")),
    ];
    for (name, text) in generated {
        add(&[&"--ro-bind", &layout.write_private_file(name, &text)?, &format!("/etc/{name}")]);
    }
    for folder in read {
        add(&[&"--ro-bind-try", folder, folder]);
    }
    for bind in &layout.read {
        add(&[&"--ro-bind", &bind.host, &bind.guest]);
    }
    for bind in &layout.write {
        add(&[&"--bind", &bind.host, &bind.guest]);
    }
    for bind in &layout.nested {
        add(&[&"--ro-bind", &bind.host, &bind.guest]);
    }
    add(&[&"--dir", &layout.paths.databases, &"--ro-bind", &launcher, &LAUNCHER, &"--remount-ro", &"/", &LAUNCHER]);
    Ok(options)
}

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
