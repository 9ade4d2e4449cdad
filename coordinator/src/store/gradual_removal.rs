//! Removes a large file in small steps. Freeing all its blocks at once holds up the log's syncs for hundreds of milliseconds.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::Path,
    thread::{self, JoinHandle},
};

const STEP_LEN: u64 = 8 << 20;

/// Removes the file's name, and shortens it in the background. A file that has another name, or a reader with a shared
/// lock, keeps its contents.
pub(super) fn remove(path: &Path) -> io::Result<Option<JoinHandle<io::Result<()>>>> {
    let file = File::options().write(true).open(path);
    fs::remove_file(path)?;
    let is_unused =
        |file: &File| file.metadata().is_ok_and(|of| of.nlink() == 0 && of.len() > STEP_LEN) && file.try_lock().is_ok();
    let Some(file) = file.ok().filter(is_unused) else { return Ok(None) };
    let shorten = move || {
        (0..file.metadata()?.len() / STEP_LEN)
            .rev()
            .try_for_each(|steps| file.set_len(steps * STEP_LEN).and_then(|()| file.sync_data()))
    };
    Ok(thread::Builder::new().name("file-removal".to_owned()).spawn(shorten).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_without_other_names_and_readers_is_shortened() {
        let folder = tempfile::tempdir().unwrap();
        let (path, len) = (folder.path().join("a"), 3 * STEP_LEN + 1);
        let len_after_removal = |prepare: &dyn Fn(&File)| {
            let file = File::create(&path).unwrap();
            file.set_len(len).unwrap();
            prepare(&file);
            if let Some(thread) = remove(&path).unwrap() {
                thread.join().unwrap().unwrap();
            }
            assert!(!path.exists());
            file.metadata().unwrap().len()
        };
        assert_eq!(len_after_removal(&|_| ()), 0);
        assert_eq!(len_after_removal(&|file| file.lock_shared().unwrap()), len);
        assert_eq!(len_after_removal(&|_| fs::hard_link(&path, folder.path().join("b")).unwrap()), len);
    }
}
