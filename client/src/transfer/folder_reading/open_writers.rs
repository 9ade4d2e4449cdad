//! Finds programs that are still writing a file. On macOS, which has no `/proc`, none are found.

#[cfg(unix)]
use std::{collections::HashSet, ffi::OsString, path::PathBuf};
use std::{fs, path::Path};

/// Returns a local process that has the file open for writing, among those that the user may inspect.
#[cfg(unix)]
pub fn find_writer(path: &Path) -> Option<String> {
    let id_of = |path: &Path| Some(crate::local_fs::file_id(path, &fs::metadata(path).ok()?));
    let (name, id) = (path.file_name()?, id_of(path)?);
    // Compare the name first, because `stat` blocks on a hung file system.
    let (process, ..) = open_for_writing().find(|(_, link, open)| open == name && id_of(link) == Some(id))?;
    let program = fs::read_to_string(process.join("comm")).unwrap_or_default();
    Some(format!("{} (process {})", program.trim(), process.file_name()?.display()))
}

/// Only for a file with one of these names is [`find_writer`] worth its time.
#[cfg(unix)]
pub fn names_open_for_writing() -> HashSet<OsString> {
    open_for_writing().map(|(_, _, name)| name).collect()
}

/// Gives the folder of each file's process, its link there, and its name.
#[cfg(unix)]
fn open_for_writing() -> impl Iterator<Item = (PathBuf, PathBuf, OsString)> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let numbered = |entry: &fs::DirEntry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit);
    entries(Path::new("/proc")).filter(numbered).map(|entry| entry.path()).flat_map(move |process| {
        entries(&process.join("fd")).filter_map(move |open| {
            let target = fs::read_link(open.path()).ok()?;
            if !target.is_absolute() || !is_open_for_writing(&process.join("fdinfo").join(open.file_name())) {
                return None;
            }
            Some((process.clone(), open.path(), target.file_name()?.to_owned()))
        })
    })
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
pub fn find_writer(path: &Path) -> Option<String> {
    use std::os::windows::fs::OpenOptionsExt as _;
    const SHARE_READ_AND_DELETE: u32 = 1 | 4;
    const SHARING_VIOLATION: i32 = 32;
    let error = fs::File::options().read(true).share_mode(SHARE_READ_AND_DELETE).open(path).err()?;
    (error.raw_os_error() == Some(SHARING_VIOLATION)).then(|| "another program".to_owned())
}
