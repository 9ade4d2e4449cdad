//! Tasks of the GA4GH Task Execution Service API 1.1. A task is a run with its own commands and paths.
#![expect(missing_docs, reason = "the specification describes these fields")]

use crate::{
    MaterialId,
    limits::NAME_LEN_MAX,
    pipeline::{Manifest, PACKAGE, is_path, is_reserved_path, is_variable_name},
    run::Destination,
};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::Number;
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// Largest task as JSON, in bytes. The API requires room for an input with 128 KiB of content.
pub const TASK_LEN_MAX: usize = 512 << 10;
/// Maximum entries in each of a task's lists.
pub const TASK_LIST_MAX: usize = 1000;
/// Name of the folder in which a workflow engine's machine has spaces mounted.
const MOUNT_FOLDER: &str = "microtome-spaces";
/// In the reason of a failed task, comes before the exit codes of the executors that did not end it.
pub const EARLIER_EXIT_CODES: &str = "; earlier executors ended with ";

/// `tesTask`, without the fields that the server sets. Unknown fields are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Task {
    pub name: String,
    pub description: String,
    pub inputs: Vec<TaskFile>,
    pub outputs: Vec<TaskFile>,
    pub resources: TaskResources,
    pub executors: Vec<Executor>,
    pub volumes: Vec<String>,
    pub tags: BTreeMap<String, String>,
}

/// `tesInput` or `tesOutput`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskFile {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// See [`TaskFile::location`].
    #[serde(skip_serializing_if = "String::is_empty")]
    pub url: String,
    /// Absolute path in the sandbox. That of an output may have wildcards.
    pub path: String,
    /// For a path with wildcards: the part that is left out of the keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path_prefix: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub file_type: Option<FileType>,
    /// The text of an input without a URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum FileType {
    File,
    Directory,
}

/// `tesResources`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskResources {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_cores: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ram_gb: Option<Number>,
    /// Ignored: engines ask for large defaults. The pipeline's limit applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_gb: Option<Number>,
    /// None is supported, so none is stored.
    #[serde(skip_serializing)]
    pub backend_parameters: BTreeMap<String, String>,
    #[serde(skip_serializing)]
    pub backend_parameters_strict: bool,
}

/// `tesExecutor`: one command of a task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Executor {
    pub image: String,
    pub command: Vec<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub workdir: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stdin: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stdout: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stderr: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignore_error: bool,
}

/// A task whose URLs are resolved and whose submitter's rights are checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedTask {
    pub task: Task,
    /// Each input file's path in the sandbox, and its material.
    pub files: Vec<(String, MaterialId)>,
    /// The space and the key or folder of each output. Placeholders have no meaning here.
    pub destinations: Vec<Destination>,
}

impl TaskFile {
    /// Returns the space and key of a URL such as `s3://SPACE/KEY` or `file:///…/microtome-spaces/SPACE/KEY`. The second
    /// is for engines that need a shared file system, and have the spaces mounted in a folder of that name.
    ///
    /// # Errors
    /// Returns a message that names the URL.
    pub fn location(&self) -> Result<Destination, String> {
        let in_mount = || {
            let path = self
                .url
                .strip_prefix("file://")
                .map_or(Ok(Cow::from(&self.url)), |path| percent_decode_str(path).decode_utf8());
            let path = path.ok().filter(|path| path.starts_with('/'))?;
            Some(path.split_once(&format!("/{MOUNT_FOLDER}/"))?.1.to_owned())
        };
        let location = self.url.strip_prefix("s3://").map(str::to_owned).or_else(in_mount).ok_or_else(|| {
            let url = self.url.escape_debug().to_string();
            format!("'{url:.200}' is not in this cluster: use s3://SPACE/KEY, or mount the spaces as '{MOUNT_FOLDER}'")
        })?;
        let (space, key) = location.split_once('/').unwrap_or((&location, ""));
        Ok(Destination { space: space.to_owned(), key: key.trim_matches('/').to_owned() })
    }

    /// Whether it is a folder.
    pub fn is_folder(&self) -> bool {
        self.file_type == Some(FileType::Directory)
    }

    /// Whether an input's text is in the task. It then takes precedence over the URL.
    pub fn has_content(&self) -> bool {
        self.url.is_empty() || self.content.as_ref().is_some_and(|content| !content.is_empty())
    }

    /// The path without a trailing slash.
    pub fn trimmed_path(&self) -> &str {
        self.path.trim_end_matches('/')
    }

    /// Whether an output's path is a pattern. The API requires `path_prefix` then.
    pub fn has_wildcards(&self) -> bool {
        self.path_prefix.is_some() && self.path.contains(['*', '?', '['])
    }

    /// The folder that an output is written into.
    fn output_folder(&self) -> &str {
        match self.path.find(['*', '?', '[']).filter(|_| self.has_wildcards()) {
            Some(first) => parent(&self.path[..first]),
            None if self.is_folder() => self.trimmed_path(),
            None => parent(self.trimmed_path()),
        }
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Checks that a file or folder can be mounted at `path`.
///
/// # Errors
/// Returns a message that names the path.
pub fn check_mount_point(path: &str) -> Result<(), String> {
    let is_in = |folder: &str| path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    let problem = if !path.strip_prefix('/').is_some_and(is_path) || path.contains([',', '"']) {
        "use an absolute path in a folder such as /data, without '..', commas or quotes"
    } else if path.split('/').any(|name| name.len() > NAME_LEN_MAX) {
        "a name in it is too long"
    } else if is_in(PACKAGE) || (is_reserved_path(path) && !is_in("/tmp")) {
        "this folder belongs to the system: use another one, such as /data"
    } else {
        return Ok(());
    };
    Err(format!("'{}' cannot be a task's file or folder: {problem}", path.escape_debug()))
}

impl Task {
    /// The folders that its commands may write to. They may be nested.
    pub fn writable_folders(&self) -> impl Iterator<Item = &str> {
        let streams = self.executors.iter().flat_map(|executor| [&executor.stdout, &executor.stderr]);
        let streams = streams.filter(|path| !path.is_empty() && !path.starts_with("/dev/")).map(|path| parent(path));
        // A working folder may also be an existing folder of the system.
        let workdirs = self.executors.iter().map(|executor| executor.workdir.trim_end_matches('/'));
        let workdirs = workdirs.filter(|path| check_mount_point(path).is_ok());
        let volumes = self.volumes.iter().map(|path| path.trim_end_matches('/'));
        self.outputs.iter().map(TaskFile::output_folder).chain(volumes).chain(streams).chain(workdirs)
    }

    /// Validates everything that does not depend on the cluster state.
    ///
    /// # Errors
    /// Returns a message that names the field.
    pub fn check(&self) -> Result<(), String> {
        if self.executors.is_empty() || self.executors.iter().any(|executor| executor.command.is_empty()) {
            return Err("a task needs 'executors', each with a 'command'".to_owned());
        }
        let lists = [self.inputs.len(), self.outputs.len(), self.executors.len(), self.volumes.len()];
        let len = serde_json::to_vec(self).map_or(usize::MAX, |json| json.len());
        if lists.into_iter().any(|len| len > TASK_LIST_MAX) || len > TASK_LEN_MAX {
            return Err(format!("a task may have {TASK_LEN_MAX} bytes, and {TASK_LIST_MAX} entries in each list"));
        }
        if let Some(name) = self.executors.iter().flat_map(|of| of.env.keys()).find(|name| !is_variable_name(name)) {
            return Err(format!("'env': '{}' is not a valid variable name", name.escape_debug()));
        }
        if let Some(output) =
            self.outputs.iter().find(|output| output.path.contains(['*', '?']) && !output.has_wildcards())
        {
            return Err(format!(
                "the output '{}' has a wildcard, and so needs 'path_prefix'",
                output.path.escape_debug()
            ));
        }
        if self.resources.backend_parameters_strict && !self.resources.backend_parameters.is_empty() {
            return Err("'backend_parameters' are not supported".to_owned());
        }
        self.inputs.iter().map(TaskFile::trimmed_path).chain(self.writable_folders()).try_for_each(check_mount_point)
    }

    /// Returns the pipeline's manifest with the memory and processors that this task requests.
    pub fn applied_to(&self, mut manifest: Manifest) -> Manifest {
        if let Some(gigabytes) = self.resources.ram_gb.as_ref().and_then(Number::as_f64).filter(|size| *size > 0.0) {
            manifest.resources.memory_mb = (gigabytes * 1024.0).ceil() as u64;
        }
        manifest.cpus = self.resources.cpu_cores.unwrap_or(manifest.cpus);
        manifest
    }
}

impl AcceptedTask {
    /// Checks that no input file is also needed as a folder.
    ///
    /// # Errors
    /// Returns a message that names the path.
    pub fn check_nesting(&self) -> Result<(), String> {
        let given = self.task.inputs.iter().filter(|input| input.has_content()).map(TaskFile::trimmed_path);
        let files: BTreeSet<_> = self.files.iter().map(|(path, _)| &**path).chain(given).map(Path::new).collect();
        let folders = self
            .task
            .writable_folders()
            .chain(["/tmp"])
            .map(Path::new)
            .chain(files.iter().filter_map(|file| file.parent()));
        match folders.flat_map(Path::ancestors).find(|folder| files.contains(folder)) {
            Some(path) => Err(format!("'{}' is both an input file and a folder", path.display())),
            None => Ok(()),
        }
    }

    /// Returns where an output goes. Its name is the index in `outputs`, and for a folder or pattern `/` and a path.
    pub fn destination_of(&self, output_name: &str) -> Option<Destination> {
        let (index, below) = output_name.split_once('/').unwrap_or((output_name, ""));
        let Destination { space, key } = self.destinations.get(index.parse::<usize>().ok()?)?;
        let key = format!("{key}/{below}").trim_matches('/').to_owned();
        Some(Destination { space: space.clone(), key })
    }

    /// Returns the path in the sandbox of the output with this name.
    pub fn path_of(&self, output_name: &str) -> Option<String> {
        let (index, below) = output_name.split_once('/').unwrap_or((output_name, ""));
        let output = self.task.outputs.get(index.parse::<usize>().ok()?)?;
        let base = output.path_prefix.as_deref().filter(|_| output.has_wildcards()).unwrap_or(&output.path);
        Some(format!("{}/{below}", base.trim_end_matches('/')).trim_end_matches('/').to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn paths_must_be_outside_the_system() {
        for path in ["/data/a b.txt", "/tmp/x", "/var/spool/cwl", "/inputs/a", "/pipelines"] {
            assert_eq!(check_mount_point(path), Ok(()));
        }
        for path in ["", "/", "data", "/data/../etc", "//etc", "/usr/bin", "/pipeline/x", "/run/microtome", "/a,b"] {
            assert!(check_mount_point(path).is_err(), "{path}");
        }
    }

    #[test]
    fn urls_name_a_space_and_a_key() {
        let key =
            |url: &str| TaskFile { url: url.to_owned(), ..TaskFile::default() }.location().map(|to| (to.space, to.key));
        for url in ["s3://lab/a b/c", "file:///home/microtome-spaces/lab/a%20b/c", "/microtome-spaces/lab/a b/c/"] {
            assert_eq!(key(url), Ok(("lab".to_owned(), "a b/c".to_owned())));
        }
        for url in ["file:///etc/passwd", "https://host/microtome-spaces/lab/a", "file:///my-microtome-spaces/lab/a"] {
            assert!(key(url).is_err(), "{url}");
        }
    }

    #[test]
    fn folders_of_outputs_and_streams_are_writable() {
        let task: Task = serde_json::from_value(json!({
            "outputs": [
                { "path": "/a/file" },
                { "path": "/b/folder/", "type": "DIRECTORY" },
                { "path": "/c/part*/x.txt", "path_prefix": "/c" },
            ],
            "executors": [{ "command": ["x"], "workdir": "/usr/src", "stdout": "/d/out", "stderr": "/dev/null" }],
        }))
        .unwrap();
        assert_eq!(task.writable_folders().collect::<Vec<_>>(), ["/a", "/b/folder", "/c", "/d"]);
    }
}
