//! Finds programs that are still writing a file. On macOS, which has no `/proc`, none are found.

use std::{fs, path::Path};

/// Returns a local process that has the file open for writing, among those that the user may inspect.
#[cfg(unix)]
pub(super) fn find_writer(path: &Path) -> Option<String> {
    let id_of = |path: &Path| Some(crate::local_fs::file_id(path, &fs::metadata(path).ok()?));
    let (name, id) = (path.file_name()?, id_of(path)?);
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let numbered = |entry: &fs::DirEntry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit);
    for process in processes.filter(numbered) {
        let process = process.path();
        for open in fs::read_dir(process.join("fd")).into_iter().flatten().flatten() {
            // Compare the name first, because `stat` blocks on a hung file system.
            let has_same_name = fs::read_link(open.path()).is_ok_and(|target| target.file_name() == Some(name));
            let is_same_file = || id_of(&open.path()) == Some(id);
            if has_same_name && is_same_file() && is_open_for_writing(&process.join("fdinfo").join(open.file_name())) {
                let program = fs::read_to_string(process.join("comm")).unwrap_or_default();
                let id = process.file_name().unwrap_or_default().to_string_lossy().into_owned();
                return Some(format!("{} (process {id})", program.trim()));
            }
        }
    }
    None
}

/// Whether an open file's flags allow writing: `O_WRONLY` is 1 and `O_RDWR` 2.
#[cfg(unix)]
fn is_open_for_writing(fdinfo: &Path) -> bool {
    let fdinfo = fs::read_to_string(fdinfo).unwrap_or_default();
    let flags = fdinfo.lines().find_map(|line| line.strip_prefix("flags:"));
    flags.and_then(|flags| u32::from_str_radix(flags.trim(), 8).ok()).is_some_and(|flags| flags & 3 != 0)
}

/// Windows refuses to exclude writers while there is one.
#[cfg(windows)]
pub(super) fn find_writer(path: &Path) -> Option<String> {
    use std::os::windows::fs::OpenOptionsExt as _;
    const SHARE_READ_AND_DELETE: u32 = 1 | 4;
    const SHARING_VIOLATION: i32 = 32;
    let error = fs::File::options().read(true).share_mode(SHARE_READ_AND_DELETE).open(path).err()?;
    (error.raw_os_error() == Some(SHARING_VIOLATION)).then(|| "another program".to_owned())
}
