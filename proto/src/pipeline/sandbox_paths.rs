//! Locations of a program's folders inside the sandbox.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Longest of these paths, in bytes.
const PATH_LEN_MAX: usize = 200;
/// Top-level folders reserved for the system and the sandbox.
const RESERVED: &[&str] = &[
    "bin",
    "boot",
    "dev",
    "environment",
    "etc",
    "lib",
    "lib32",
    "lib64",
    "libx32",
    "proc",
    "run",
    "sbin",
    "sys",
    "tmp",
    "usr",
];
/// Mount point of the package.
pub const PACKAGE: &str = "/pipeline";

/// Whether an absolute path is in a folder of the system or the sandbox.
pub fn is_reserved_path(path: &str) -> bool {
    RESERVED.contains(&path.split('/').nth(1).unwrap_or_default())
}

/// Folders of a program, as absolute paths inside its sandbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Paths {
    /// Its inputs and `run.json`, read-only.
    pub inputs: String,
    /// Files written here become materials.
    pub outputs: String,
    /// Files written here are appended to the run's log.
    pub logs: String,
    /// Its databases, read-only.
    pub databases: String,
}

impl Default for Paths {
    fn default() -> Self {
        let [inputs, outputs, logs, databases] = ["/inputs", "/outputs", "/logs", "/databases"].map(str::to_owned);
        Self { inputs, outputs, logs, databases }
    }
}

impl Paths {
    fn all(&self) -> [(&'static str, &str); 4] {
        let Self { inputs, outputs, logs, databases } = self;
        [("inputs", inputs), ("outputs", outputs), ("logs", logs), ("databases", databases)]
    }

    /// Returns the paths inside the package's folder, relative to it.
    pub fn in_package(&self) -> impl Iterator<Item = &str> {
        self.all().into_iter().filter_map(|(_, path)| path.strip_prefix(PACKAGE)?.strip_prefix('/'))
    }

    /// Validates the paths.
    ///
    /// # Errors
    /// Returns a message that names the key and the problem.
    pub(super) fn check(&self) -> Result<(), String> {
        let all = self.all();
        for (key, path) in all {
            let refuse = |reason: &str| Err(format!("'paths': '{key}' is '{}': {reason}", path.escape_debug()));
            let is_part = |part: &str| {
                !matches!(part, "" | "." | "..")
                    && !part.chars().any(|char| char.is_control() || matches!(char, ',' | ':' | '"' | '\\'))
            };
            if path.len() > PATH_LEN_MAX || !path.strip_prefix('/').is_some_and(|parts| parts.split('/').all(is_part)) {
                return refuse(
                    "it must be an absolute path such as '/data/inputs', without '..', colons, commas or quotes",
                );
            }
            if path == PACKAGE {
                return refuse("the package is mounted there: choose a subfolder or another folder");
            }
            if is_reserved_path(path) {
                return refuse("this folder is reserved for the system: choose another one, such as '/data'");
            }
        }
        for (index, (key, path)) in all.into_iter().enumerate() {
            for (other_key, other) in all.into_iter().skip(index + 1) {
                let is_in = |path: &str, other: &str| {
                    path.strip_prefix(other).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
                };
                if is_in(path, other) || is_in(other, path) {
                    return Err(format!("'paths': '{key}' and '{other_key}' overlap: {path} and {other}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_must_not_be_reserved_or_overlap() {
        let of_pirus: Paths = serde_json::from_str(
            r#"{"inputs": "/pipeline/inputs", "outputs": "/pipeline/outputs", "logs": "/pipeline/logs", "databases": "/pipeline/db"}"#,
        )
        .unwrap();
        assert_eq!(of_pirus.check(), Ok(()));
        assert_eq!(of_pirus.in_package().collect::<Vec<_>>(), ["inputs", "outputs", "logs", "db"]);
        assert_eq!(Paths::default().check(), Ok(()));
        for (inputs, word) in [
            ("/", "absolute path"),
            ("data", "absolute path"),
            ("/data/../etc", "absolute path"),
            ("/a,b", "absolute path"),
            ("/data/", "absolute path"),
            ("/proc", "system"),
            ("/usr/share/x", "system"),
            ("/pipeline", "package"),
            ("/outputs", "overlap"),
            ("/outputs/in", "overlap"),
            (&*format!("/{}", "a".repeat(300)), "absolute path"),
        ] {
            let rejection = Paths { inputs: inputs.to_owned(), ..Paths::default() }.check().unwrap_err();
            assert!(rejection.contains(word) && rejection.contains("'inputs'"), "{rejection}");
        }
    }
}
