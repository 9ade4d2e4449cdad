//! Makes an ordinary package of a Python script, for `microtome run score.py`.
//!
//! Its program is `run_script.py`, which starts the script and writes the end of its output to `result.json`. So nodes
//! and coordinators need to know nothing about scripts.

mod inline_metadata;
mod local_imports;
mod naming;
mod python_version;
mod requirements;
#[cfg(test)]
mod tests;

pub use naming::ScriptHome;

use crate::{Package, PackageError, layer::PYTHON_VERSION_FILE};
use inline_metadata::Needs;
use microtome_proto::{
    pipeline::{Pipeline, Resources},
    text,
};
use requirements::Requirements;
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    io::Read as _,
    path::Path,
    time::SystemTime,
};

const SCRIPT_LEN_MAX: usize = 1 << 20;
const RUNNER: &str = "run_script.py";
/// Python imports from a script's folder, so nothing else is in it.
const SCRIPT_FOLDER: &str = "script";

/// A Python script with its requirements.
#[derive(Debug)]
pub struct Script {
    file_name: String,
    bytes: Vec<u8>,
    requirements: Requirements,
    needs: Needs,
    /// Of all that the user has written. It leaves out the runner, so that an upgrade computes nothing again.
    hash: String,
    /// What the user should know before the script runs.
    pub warnings: Vec<String>,
}

impl Script {
    /// Reads a script, and the requirements in it or beside it. Blocks.
    ///
    /// # Errors
    /// Fails if a file cannot be read, the requirements are invalid, or the script needs further files.
    pub fn read(path: &Path) -> Result<Self, PackageError> {
        let file_name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let invalid = |reason: String| PackageError::entry(&file_name, reason);
        let mut bytes = Vec::new();
        let file = File::open(path).map_err(PackageError::io(path))?;
        file.take(SCRIPT_LEN_MAX as u64 + 1).read_to_end(&mut bytes).map_err(PackageError::io(path))?;
        if bytes.len() > SCRIPT_LEN_MAX {
            return Err(invalid("it is larger than 1 MiB: make a pipeline with 'microtome pipelines new'".to_owned()));
        }
        if bytes.contains(&0) {
            return Err(invalid("Python cannot read it, because it has zero bytes: save it as UTF-8".to_owned()));
        }
        let unmarked = bytes.strip_prefix(text::UTF8_MARK).unwrap_or(&bytes);
        // Python allows other encodings, but the parts that matter here are ASCII.
        let source = String::from_utf8_lossy(unmarked);
        let folder = path.parent().unwrap_or(Path::new(""));
        if let Some((line, helper)) = local_imports::first(&source, &file_name, folder) {
            return Err(invalid(format!(
                "line {line} imports {helper} from beside it, but only the script itself is packed: copy what it needs \
                 into the script, or make a pipeline of several files with 'microtome pipelines new'"
            )));
        }
        let reading = inline_metadata::read(&source).map_err(invalid)?;
        let requirements = Requirements::find(&reading.metadata, folder).map_err(invalid)?;
        let hash = hash_of(unmarked, &requirements);
        let warnings = reading.warnings.iter().map(|warning| format!("{file_name}: {warning}")).collect();
        Ok(Self { file_name, bytes, requirements, needs: reading.metadata.tool.microtome, hash, warnings })
    }

    /// Writes the script's package to the new folder `folder`, as the next version among `pipelines`. Blocks.
    ///
    /// # Errors
    /// Fails if the script asks for invalid resources, or on an I/O error.
    pub fn write_package(
        &self,
        folder: &Path,
        home: &ScriptHome,
        pipelines: &[Pipeline],
    ) -> Result<Package, PackageError> {
        let write = |name: &str, bytes: &[u8]| fs::write(folder.join(name), bytes).map_err(PackageError::io(folder));
        fs::create_dir_all(folder.join(SCRIPT_FOLDER)).map_err(PackageError::io(folder))?;
        write(&self.path_in_package(), &self.bytes)?;
        write(RUNNER, include_bytes!("run_script.py"))?;
        if self.requirements.need_an_environment() {
            write(requirements::FILE, self.requirements.lines.join("\n").as_bytes())?;
        }
        if let Some(version) = &self.requirements.python {
            write(PYTHON_VERSION_FILE, version.as_bytes())?;
        }
        // The manifest can get no new field, so the form says where the package comes from.
        let origin = json!({ "file": self.file_name, "author": home.author, "hash": self.hash });
        let form = json!({ "type": "object", "additionalProperties": false, "inputKind": "slide", "script": origin });
        write("form.json", form.to_string().as_bytes())?;
        let manifest = toml::to_string(&self.manifest(home, pipelines));
        write("pipeline.toml", manifest.map_err(|error| PackageError::entry(&self.file_name, error))?.as_bytes())?;
        Package::open(folder)
    }

    fn path_in_package(&self) -> String {
        format!("{SCRIPT_FOLDER}/{}", self.file_name)
    }

    fn manifest(&self, home: &ScriptHome, pipelines: &[Pipeline]) -> Value {
        let (name, number) = self.next_version(home, pipelines);
        // A removed version keeps its number for good, and no list shows it. So each installation gets a mark.
        let mark = blake3::hash(format!("{} {:?}", self.hash, SystemTime::now()).as_bytes()).to_hex();
        let mut manifest = json!({
            "name": name,
            "version": format!("0.0.{number}+{mark:.6}"),
            "description": format!("The script {:.50}", self.file_name),
            "kind": "process",
            "command": ["python3", RUNNER, self.path_in_package()],
            "cpus": self.needs.cpus.unwrap_or(0),
            "gpus": self.needs.gpus.unwrap_or(0),
            "resources": self.resources(home),
        });
        if !home.author.is_empty() {
            manifest["contacts"] = json!([home.author]);
        }
        if self.requirements.need_an_environment() {
            manifest["environment"] = requirements::FILE.into();
            manifest["command"][0] = "python".into();
        }
        manifest
    }

    /// What the script asks for, or else as much of the default as its space allows.
    fn resources(&self, home: &ScriptHome) -> Resources {
        let usual = Resources::default();
        let limits = home.space.as_ref().map(|(_, limits)| *limits).unwrap_or_default();
        Resources {
            time_s: self.needs.time_s.unwrap_or(usual.time_s.min(limits.time_s)),
            cpu_s: self.needs.cpu_s.unwrap_or(usual.cpu_s.min(limits.cpu_s)),
            memory_mb: self.needs.memory_mb.unwrap_or(usual.memory_mb.min(limits.memory_mb)),
            processes: self.needs.processes.unwrap_or(usual.processes.min(limits.processes)),
            disk_mb: self.needs.disk_mb.unwrap_or(usual.disk_mb.min(limits.disk_mb)),
            files: usual.files,
        }
    }
}

/// Python reads both kinds of line ends alike, so an editor that changes them has not changed the script.
fn hash_of(script: &[u8], requirements: &Requirements) -> String {
    let mut hasher = blake3::Hasher::new();
    hasher.update(json!([requirements.lines, requirements.python]).to_string().as_bytes());
    for line in script.split(|byte| *byte == b'\n') {
        hasher.update(b"\n").update(line.strip_suffix(b"\r").unwrap_or(line));
    }
    hasher.finalize().to_string()
}
