//! The file system layout of a sandbox: which host paths appear where. Each backend implements it differently.

use super::{
    SandboxError, SandboxTask,
    gpus::GpuAccess,
    port_forwarding::{ForwardedPort, LOOPBACK_API, LOOPBACK_PROXY},
    safe_file_names::{RUN_JSON, mount_names, mount_paths},
};
use crate::Package;
use microtome_proto::pipeline::{ENVIRONMENT, Kind, PACKAGE, Paths};
use std::{
    fs, io,
    os::unix::fs::{OpenOptionsExt as _, symlink},
    path::{Path, PathBuf},
};

/// Maximum number of inputs and databases. Each one becomes a command-line option.
const MOUNTS_MAX: usize = 2000;
/// Maximum number of top-level package entries that are mounted individually.
const ENTRIES_MAX: usize = 500;
/// Configuration file that Pirus packages expect among their inputs.
const CONFIG_JSON: &str = "config.json";

pub(super) struct BindMount {
    pub(super) host: PathBuf,
    /// Path in the sandbox.
    pub(super) guest: String,
}

pub(super) struct SandboxLayout {
    /// Read-only mounts: the package, inputs, databases and sockets.
    pub(super) read: Vec<BindMount>,
    /// Writable mounts. They count towards the disk limit.
    pub(super) write: Vec<BindMount>,
    /// Read-only mounts that may be inside the writable ones.
    pub(super) nested: Vec<BindMount>,
    pub(super) gpus: GpuAccess,
    /// Folder for the sandbox's files, hidden from the program.
    pub(super) private: PathBuf,
    /// The package's folder on this machine.
    pub(super) package: PathBuf,
    /// Where the program sees its folders.
    pub(super) paths: Paths,
}

impl SandboxLayout {
    /// Creates the folders of a task.
    pub(super) fn for_task(task: &SandboxTask<'_>) -> Result<Self, SandboxError> {
        if task.inputs.len() + task.databases.len() + task.extra_mounts.len() > MOUNTS_MAX {
            return Err(SandboxError::Program(format!("a program can have {MOUNTS_MAX} inputs and databases at most")));
        }
        let Paths { inputs: inputs_at, databases: databases_at, .. } = &task.package.manifest.paths;
        let mut layout = Self::bare(&task.package.folder, task.work, &task.package.manifest.paths)?;
        layout.read = package(task.package)?;
        let run = layout.private.join(RUN_JSON);
        fs::write(&run, &task.run_json)?;
        layout.read.push(BindMount { host: run, guest: format!("{inputs_at}/{RUN_JSON}") });
        let inputs = mount_names(task.inputs.iter().map(|mount| mount.name.as_str()));
        let databases = mount_paths(task.databases.iter().map(|mount| mount.name.as_str()));
        if let Some(config) = task.config_json.as_ref().filter(|_| !inputs.iter().any(|name| name == CONFIG_JSON)) {
            let host = layout.write_private_file(CONFIG_JSON, &String::from_utf8_lossy(config))?;
            layout.read.push(BindMount { host, guest: format!("{inputs_at}/{CONFIG_JSON}") });
        }
        let mounts = task.inputs.iter().zip(inputs).map(|(mount, name)| (mount, format!("{inputs_at}/{name}")));
        let databases = task.databases.iter().zip(databases);
        let databases = databases.map(|(mount, name)| (mount, format!("{databases_at}/{name}")));
        layout.read.extend(mounts.chain(databases).map(|(mount, guest)| BindMount { host: mount.from.clone(), guest }));
        for (socket, port) in [(&task.socket, LOOPBACK_API), (&task.proxy, LOOPBACK_PROXY)] {
            if let Some(socket) = socket {
                layout.read.push(BindMount { host: socket.clone(), guest: port.socket.to_owned() });
            }
        }
        if let Some(layer) = task.layer.filter(|_| task.package.manifest.kind == Kind::Process) {
            layout.read.push(BindMount { host: layer.to_owned(), guest: ENVIRONMENT.to_owned() });
        }
        for mount in &task.extra_mounts {
            let mounts = if mount.is_writable { &mut layout.write } else { &mut layout.nested };
            mounts.push(BindMount { host: mount.from.clone(), guest: mount.at.clone() });
        }
        Ok(Self { gpus: task.gpus.clone(), ..layout })
    }

    /// Creates a layout without inputs, databases or sockets.
    pub(super) fn bare(package: &Path, work: &Path, paths: &Paths) -> io::Result<Self> {
        let private = work.join("sandbox");
        fs::create_dir_all(&private)?;
        let writable = [("outputs", &*paths.outputs), ("tmp", "/tmp"), ("logs", &*paths.logs), ("shm", "/dev/shm")];
        let write = writable.map(|(name, guest)| BindMount { host: work.join(name), guest: guest.to_owned() });
        for bind in &write {
            fs::create_dir_all(&bind.host)?;
        }
        let whole = BindMount { host: package.to_owned(), guest: PACKAGE.to_owned() };
        let (package, paths) = (package.to_owned(), paths.clone());
        Ok(Self {
            read: vec![whole],
            write: write.into(),
            nested: Vec::new(),
            gpus: GpuAccess::default(),
            private,
            package,
            paths,
        })
    }

    /// Returns the loopback ports to forward.
    pub(super) fn ports(&self) -> Vec<ForwardedPort> {
        let is_mounted = |port: &ForwardedPort| self.read.iter().any(|bind| bind.guest == port.socket);
        [LOOPBACK_API, LOOPBACK_PROXY].into_iter().filter(is_mounted).collect()
    }

    /// The folders on this machine that the program writes to.
    pub(super) fn writable_folders(&self) -> Vec<PathBuf> {
        self.write.iter().map(|bind| bind.host.clone()).collect()
    }

    /// Writes a sandbox file that only the node's user can read.
    pub(super) fn write_private_file(&self, name: &str, text: &str) -> io::Result<PathBuf> {
        let path = self.private.join(name);
        let file = fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&path);
        file.and_then(|mut file| io::Write::write_all(&mut file, text.as_bytes()))?;
        Ok(path)
    }

    /// Recreates the layout with symlinks, for programs that run without namespaces. Returns its root.
    pub(super) fn create_symlink_root(&self) -> io::Result<PathBuf> {
        let root = self.private.join("root");
        match fs::remove_dir_all(&root) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        for bind in self.read.iter().chain(&self.write) {
            let link = root.join(bind.guest.trim_start_matches('/'));
            fs::create_dir_all(link.parent().unwrap_or(&root))?;
            symlink(fs::canonicalize(&bind.host)?, link)?;
        }
        Ok(root)
    }
}

/// Returns the mounts for a package. Top-level entries are mounted individually in a container, so that the image's
/// files in the same folder stay visible, and if other mounts are nested in the package.
fn package(package: &Package) -> Result<Vec<BindMount>, SandboxError> {
    let Package { folder, manifest, .. } = package;
    let whole = || vec![BindMount { host: folder.clone(), guest: PACKAGE.to_owned() }];
    let holds_others = manifest.paths.in_package().next().is_some();
    if manifest.kind != Kind::Container && !holds_others {
        return Ok(whole());
    }
    let mut names =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.sort_unstable();
    let names: Option<Vec<_>> =
        names.iter().map(|name| name.to_str().filter(|name| !name.contains([',', '"', ':']))).collect();
    let Some(names) = names.filter(|names| names.len() <= ENTRIES_MAX) else {
        return if holds_others {
            Err(SandboxError::Program(format!(
                "with 'paths' in {PACKAGE}, a package may have at most {ENTRIES_MAX} top-level files and folders, \
                 and their names must not contain commas, colons or quotes"
            )))
        } else {
            Ok(whole())
        };
    };
    let hidden: Vec<_> = manifest.paths.in_package().collect();
    let names = names.into_iter().filter(|name| !hidden.contains(name));
    // Skip dangling symlinks.
    let mounts = names.filter_map(|name| {
        let host = fs::canonicalize(folder.join(name)).ok()?;
        Some(BindMount { host, guest: format!("{PACKAGE}/{name}") })
    });
    Ok(mounts.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_files_next_to_the_package_stay_visible() {
        let dir = tempfile::tempdir().unwrap();
        let write = |kind: &str, rest: &str| {
            let manifest =
                format!("name = 'x'\nversion = '1.0.0'\ndescription = ''\nkind = '{kind}'\ncommand = ['sh']\n{rest}");
            fs::write(dir.path().join("pipeline.toml"), manifest).unwrap();
            fs::write(dir.path().join("image.tar"), "").unwrap();
            fs::create_dir_all(dir.path().join("inputs")).unwrap();
            let mounts = package(&Package::open(dir.path()).unwrap()).unwrap();
            mounts.into_iter().map(|bind| bind.guest).collect::<Vec<_>>()
        };
        let image = "image = 'image.tar'\n";
        assert_eq!(write("process", ""), ["/pipeline"]);
        let all = ["/pipeline/image.tar", "/pipeline/inputs", "/pipeline/pipeline.toml"];
        assert_eq!(write("container", image), all);
        let paths = "[paths]\ninputs = '/pipeline/inputs'\n";
        assert_eq!(write("process", paths), ["/pipeline/image.tar", "/pipeline/pipeline.toml"]);
        for number in 0..ENTRIES_MAX {
            fs::write(dir.path().join(number.to_string()), "").unwrap();
        }
        assert_eq!(write("container", image), ["/pipeline"]);
    }
}
