//! `LD_PRELOAD` libraries for faults that cannot be injected through the file system, the network or signals.

use std::{path::Path, process::Command};
use test_requirements::skip;

/// Compiles `source` into `dir` and returns the environment variable that loads it. Prints a message and returns `None`
/// without a C compiler or glibc.
pub fn build(source: &str, dir: &Path) -> Option<(String, String)> {
    let name = Path::new(source).file_stem().unwrap().to_str().unwrap();
    let library = dir.join(format!("{name}.so"));
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Werror", "-o"]).arg(&library);
    compiler.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(source));
    match compiler.output() {
        _ if !cfg!(all(target_os = "linux", target_env = "gnu")) => {
            skip("a C compiler for Linux with glibc");
            None
        }
        Ok(output) => {
            assert!(output.status.success(), "{source}: {}", String::from_utf8_lossy(&output.stderr));
            Some(("LD_PRELOAD".to_owned(), library.to_str().unwrap().to_owned()))
        }
        Err(_) => {
            skip("a C compiler for Linux with glibc");
            None
        }
    }
}
