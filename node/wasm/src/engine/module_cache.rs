//! Compiles modules and caches the last one.
//!
//! A pipeline usually runs on many slides in a row, and compiling a 26 MB module takes longer than many runs.

use crate::Error;
use parking_lot::Mutex;
use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::Path,
};
use wasmtime::{Engine, Module};

/// Largest module, in bytes. Compilation uses the node's time and memory. A full Python interpreter is 26 MB.
const LEN_MAX: u64 = 64 << 20;

#[derive(Debug, Default)]
pub(super) struct ModuleCache {
    last: Mutex<Option<(ModuleFileId, Module)>>,
}

/// Identifies a version of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ModuleFileId {
    device: u64,
    inode: u64,
    len: u64,
    changed: (i64, i64),
}

impl From<&Metadata> for ModuleFileId {
    fn from(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino(), len: file.len(), changed: (file.ctime(), file.ctime_nsec()) }
    }
}

impl ModuleCache {
    /// Returns the compiled module. `engine` must be the same in every call.
    pub(super) fn compiled(&self, engine: &Engine, path: &Path) -> Result<Module, Error> {
        let file = ModuleFileId::from(&fs::metadata(path)?);
        if let Some((_, module)) = self.last.lock().as_ref().filter(|(last, _)| *last == file) {
            return Ok(module.clone());
        }
        if file.len > LEN_MAX {
            return Err(Error::Program(format!(
                "the module has {} bytes, but at most {LEN_MAX} are allowed",
                file.len
            )));
        }
        let module = Module::new(engine, fs::read(path)?).map_err(|error| Error::Program(format!("{error:#}")))?;
        for name in ["_start", "memory"] {
            if module.get_export(name).is_none() {
                let why =
                    format!("the module exports no '{name}': it must be a program (a WASI command), not a library");
                return Err(Error::Program(why));
            }
        }
        *self.last.lock() = Some((file, module.clone()));
        Ok(module)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_is_compiled_once_while_its_file_is_the_same() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("main.wasm");
        let write = |body: &str| {
            let module = format!(r#"(module (memory (export "memory") 1) (func (export "_start") {body}))"#);
            fs::write(&path, wat::parse_str(module).unwrap()).unwrap();
        };
        let (engine, modules) = (Engine::default(), ModuleCache::default());
        let code = || modules.compiled(&engine, &path).unwrap().image_range();
        write("unreachable");
        let first = code();
        assert_eq!(code(), first);
        let kept = modules.compiled(&engine, &path).unwrap();
        fs::remove_file(&path).unwrap();
        write("nop nop");
        assert_ne!(code(), kept.image_range());
    }

    #[test]
    fn an_oversized_module_is_rejected_without_reading_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("main.wasm");
        fs::File::create(&path).unwrap().set_len(LEN_MAX + 1).unwrap();
        let refused = ModuleCache::default().compiled(&Engine::default(), &path).unwrap_err();
        assert!(refused.to_string().contains("at most 67108864"), "{refused}");
    }
}
