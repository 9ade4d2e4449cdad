//! Replaces the root of a new mount namespace with the files of a sandbox.
//!
//! All mounts are first made detached, and the host's root is then unmounted. Only after that are mount points created,
//! so no symlink in their paths can lead to the host.

use crate::sandbox::launcher_protocol::{FileSource, HostAccess, SandboxFile};
use rustix::{
    fs::CWD,
    io::Errno,
    mount::{
        FsMountFlags, FsOpenFlags, MountAttrFlags, MountPropagationFlags, MoveMountFlags, OpenTreeFlags, UnmountFlags,
        fsconfig_create, fsconfig_set_string, fsmount, fsopen, mount_change, move_mount, open_tree, unmount,
    },
    process::{Resource, Rlimit, fchdir, getrlimit, pivot_root, setrlimit},
};
use std::{
    env,
    fs::{self, DirBuilder, File},
    io,
    os::{
        fd::{AsRawFd as _, OwnedFd},
        unix::fs::{DirBuilderExt as _, symlink},
    },
    path::Path,
};

const DEVICES: [&str; 6] = ["null", "zero", "full", "random", "urandom", "tty"];
const DEVICE_LINKS: [(&str, &str); 6] = [
    ("fd", "/proc/self/fd"),
    ("stdin", "/proc/self/fd/0"),
    ("stdout", "/proc/self/fd/1"),
    ("stderr", "/proc/self/fd/2"),
    ("core", "/proc/kcore"),
    ("ptmx", "pts/ptmx"),
];
/// If the node runs as root, the kernel treats the program as root too and would let it write to these in `/proc`.
const KERNEL_SETTINGS: [&str; 4] = ["sys", "sysrq-trigger", "irq", "bus"];

const NO_SUID: MountAttrFlags = MountAttrFlags::MOUNT_ATTR_NOSUID;
const PLAIN_FILES: MountAttrFlags = NO_SUID.union(MountAttrFlags::MOUNT_ATTR_NODEV);
const READ_ONLY: MountAttrFlags = PLAIN_FILES.union(MountAttrFlags::MOUNT_ATTR_RDONLY);
const NO_EXEC: MountAttrFlags = MountAttrFlags::MOUNT_ATTR_NOEXEC;

/// Must be called by the first process of the PID namespace.
pub(super) fn replace(files: &[SandboxFile]) -> io::Result<()> {
    // Each mount takes a descriptor.
    let open_files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: open_files.maximum, ..open_files })?;
    mount_change("/", MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC)?;
    let mounts = files.iter().map(|file| detached_mounts(&file.source).map_err(|error| cannot_add(file, &error)));
    let mounts = mounts.collect::<io::Result<Vec<_>>>()?;

    let root = new_tmpfs()?;
    move_mount(&root, "", CWD, "/", MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)?;
    fchdir(&root)?;
    // This puts the old root on top of the new one (pivot_root(2)).
    pivot_root(".", ".")?;
    unmount(".", UnmountFlags::DETACH)?;
    env::set_current_dir("/")?;

    for (file, mounts) in files.iter().zip(&mounts) {
        add(Path::new(&file.at), &file.source, mounts).map_err(|error| cannot_add(file, &error))?;
    }
    let devs = files.iter().zip(&mounts).filter(|(file, _)| matches!(file.source, FileSource::Dev));
    let mut in_memory = devs.filter_map(|(_, mounts)| mounts.first()).map(|(_, dev)| dev).chain([&root]);
    in_memory.try_for_each(|mount| restrict(mount, READ_ONLY, false))
}

fn cannot_add(file: &SandboxFile, error: &io::Error) -> io::Error {
    io::Error::other(format!("cannot create {} in the sandbox: {error}", file.at.display()))
}

/// A mount, and its name below the entry's path. The name is empty for the path itself.
type DetachedMount = (&'static str, OwnedFd);

fn detached_mounts(source: &FileSource) -> io::Result<Vec<DetachedMount>> {
    Ok(match source {
        FileSource::Host(path, HostAccess::Read) => vec![("", bind(Path::new(path), READ_ONLY)?)],
        FileSource::Host(path, HostAccess::Write) => vec![("", bind(Path::new(path), PLAIN_FILES)?)],
        FileSource::Host(path, HostAccess::Device) => vec![("", bind(Path::new(path), NO_SUID)?)],
        FileSource::Proc => vec![("", new_file_system("proc", &[], PLAIN_FILES | NO_EXEC)?)],
        FileSource::Dev => {
            let terminals = new_file_system("devpts", &[("ptmxmode", "0666"), ("mode", "620")], NO_SUID | NO_EXEC)?;
            let mut mounts = vec![("", new_tmpfs()?), ("pts", terminals)];
            for name in DEVICES {
                mounts.push((name, bind(&Path::new("/dev").join(name), NO_SUID)?));
            }
            mounts
        }
        FileSource::Symlink(_) | FileSource::Text(_) | FileSource::Folder => Vec::new(),
    })
}

fn add(at: &Path, source: &FileSource, mounts: &[DetachedMount]) -> io::Result<()> {
    create_folder(at.parent().unwrap_or(at))?;
    for (name, mount) in mounts {
        attach(mount, &if name.is_empty() { at.to_owned() } else { at.join(name) })?;
    }
    match source {
        FileSource::Host(..) => Ok(()),
        FileSource::Symlink(target) => symlink(target, at),
        FileSource::Text(text) => fs::write(at, text),
        FileSource::Folder => create_folder(at),
        FileSource::Dev => DEVICE_LINKS.iter().try_for_each(|(name, target)| symlink(target, at.join(name))),
        FileSource::Proc => KERNEL_SETTINGS.iter().try_for_each(|name| match bind(&at.join(name), READ_ONLY) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            mount => attach(&mount?, &at.join(name)),
        }),
    }
}

fn create_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o755).create(path)
}

/// Creates the mount point if it is missing.
fn attach(mount: &OwnedFd, at: &Path) -> io::Result<()> {
    let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH | MoveMountFlags::MOVE_MOUNT_T_SYMLINKS;
    if !at.try_exists()? {
        if rustix::fs::FileType::from_raw_mode(rustix::fs::fstat(mount)?.st_mode).is_dir() {
            create_folder(at)?;
        } else {
            File::create_new(at)?;
        }
    }
    Ok(move_mount(mount, "", CWD, at, flags)?)
}

fn bind(path: &Path, restrictions: MountAttrFlags) -> io::Result<OwnedFd> {
    let flags = OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC | OpenTreeFlags::AT_RECURSIVE;
    let mount = open_tree(CWD, path, flags)?;
    restrict(&mount, restrictions, true).map(|()| mount)
}

fn new_tmpfs() -> Result<OwnedFd, Errno> {
    new_file_system("tmpfs", &[("mode", "0755")], PLAIN_FILES)
}

fn new_file_system(kind: &str, options: &[(&str, &str)], restrictions: MountAttrFlags) -> Result<OwnedFd, Errno> {
    let context = fsopen(kind, FsOpenFlags::FSOPEN_CLOEXEC)?;
    options.iter().try_for_each(|(name, value)| fsconfig_set_string(&context, *name, *value))?;
    fsconfig_create(&context)?;
    fsmount(&context, FsMountFlags::FSMOUNT_CLOEXEC, restrictions)
}

/// Adds restrictions to a mount, and to those below it if `is_recursive` (mount_setattr(2)).
#[expect(unsafe_code, reason = "rustix lacks this system call")]
fn restrict(mount: &OwnedFd, restrictions: MountAttrFlags, is_recursive: bool) -> io::Result<()> {
    let change = libc::mount_attr { attr_set: restrictions.bits().into(), attr_clr: 0, propagation: 0, userns_fd: 0 };
    let flags = libc::AT_EMPTY_PATH | if is_recursive { libc::AT_RECURSIVE } else { 0 };
    // SAFETY: The kernel only reads the path and `change`, which outlive the call.
    let result = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            mount.as_raw_fd(),
            c"".as_ptr(),
            flags,
            &raw const change,
            size_of_val(&change),
        )
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
