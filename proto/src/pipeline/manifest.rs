//! `pipeline.toml` and its rules.

use super::{BUILT_IN, Endpoint, EnvironmentFormat, IHC, INSTALL, Paths};
use crate::limits::{MEDIA_TYPE_LEN_MAX, NAME_LEN_MAX};
use schemars::JsonSchema;
use semver::Version;
use serde::{Deserialize, Deserializer, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// How a package's program is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A native program, in a sandbox.
    Process,
    /// A WebAssembly module.
    Wasm,
    /// A container, from an OCI archive in the package.
    Container,
}

/// `pipeline.toml`: describes a package, its requirements and its outputs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// Up to 40 lower-case letters, digits and `-`, starting with a letter.
    pub name: String,
    /// A semantic version, such as `1.4.0`.
    #[schemars(with = "String")]
    pub version: Version,
    /// A description in one sentence.
    pub description: String,
    /// How it is run.
    pub kind: Kind,
    /// The program and its arguments. It starts in the package's folder, `/pipeline`, against which a relative path
    /// with a slash is resolved. For WebAssembly, the first element is the `.wasm` file.
    pub command: Vec<String>,
    /// Path of a container's OCI archive in the package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Path of a `requirements.txt`, an `environment.yml` or a container's OCI archive, which is installed as a layer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Environment variables of its program.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
    /// Processors reserved for a run. With 0, a run takes only a slot.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cpus: u32,
    /// GPUs that a run gets for itself.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gpus: u32,
    /// Memory that each of these GPUs must have, in MiB.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gpu_memory_mb: u64,
    /// Image names under which TES tasks run their own commands in this pipeline's environment, with its grants.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tes_images: Vec<String>,
    /// How many inputs it takes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inputs: Inputs,
    /// Whether a run takes all files under a key prefix, as a tree at `/inputs/folder`, instead of single inputs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub input_folder: bool,
    /// The compatibility interface that it needs, if any: `1` for Pirus packages.
    #[serde(default, deserialize_with = "text_or_number", skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// Where its program finds its folders.
    #[serde(default, skip_serializing_if = "is_default")]
    pub paths: Paths,
    /// Hosts that its program connects to, each as `HOST:PORT`. The operator of the nodes has to grant them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub network: Vec<Endpoint>,
    /// Secrets that its program finds in environment variables of these names. The operator of the nodes has to grant them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// Its outputs. Defaults to every file that it writes to `/outputs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<DeclaredOutput>,
    /// Names of the databases that it reads at `/databases/NAME`: folders of the space `databases`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<String>,
    /// Resource limits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub resources: Resources,
    /// How a run may be split across the nodes that hold the slide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<Split>,
    /// The command that merges the shards of a split run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub merge: Vec<String>,
    /// Its licence, as an SPDX identifier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub licence: Option<String>,
    /// Contacts for questions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contacts: Vec<String>,
    /// Path of its icon in the package. Defaults to `icon.svg`, `icon.png` or `icon.jpg`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub icon: Option<String>,
    /// Paths of its documents in the package. Defaults to its `README`, `documentation` and `CHANGELOG`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub documents: Vec<String>,
}

/// Accepts `api = "1.0"`, `api = 1` and `api = 1.0`.
fn text_or_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a version such as \"1\"")]
    enum TextOrNumber {
        Text(String),
        Whole(u64),
        Number(f64),
        None(()),
    }
    Ok(match TextOrNumber::deserialize(deserializer)? {
        TextOrNumber::Text(text) => Some(text),
        TextOrNumber::Whole(number) => Some(number.to_string()),
        // Debug formatting keeps the decimal point in 1.0.
        TextOrNumber::Number(number) => Some(format!("{number:?}")),
        TextOrNumber::None(()) => None,
    })
}

/// How many inputs a run has. With `min = 0` it may have none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Inputs {
    /// Minimum.
    pub min: u32,
    /// Maximum.
    pub max: u32,
}

impl Default for Inputs {
    fn default() -> Self {
        Self { min: 1, max: 1 }
    }
}

/// An output that a pipeline declares.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MadeFile")]
pub struct DeclaredOutput {
    /// Name of the output, such as `mask`.
    pub name: String,
    /// Its path below `/outputs`.
    pub file: String,
    /// Its media type.
    #[serde(default = "any_bytes")]
    pub media_type: String,
    /// Whether a run can succeed without it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub optional: bool,
}

fn any_bytes() -> String {
    "application/octet-stream".to_owned()
}

/// How a run is split.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Split {
    /// Into ranges of the slide's tiles.
    Tiles,
}

/// Resource limits. A program that exceeds one is terminated, and its run fails with the limit as the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Resources {
    /// Wall-clock seconds.
    pub time_s: u64,
    /// CPU seconds of all its processes together.
    pub cpu_s: u64,
    /// Memory of all its processes together, in MiB.
    pub memory_mb: u64,
    /// Processes and threads at once.
    pub processes: u32,
    /// Open files of each process.
    pub files: u32,
    /// Disk space for outputs and temporary files, in MiB.
    pub disk_mb: u64,
}

impl Default for Resources {
    fn default() -> Self {
        Self { time_s: 3600, cpu_s: 4 * 3600, memory_mb: 2048, processes: 256, files: 1024, disk_mb: 10 << 10 }
    }
}

/// Longest name of a pipeline.
pub const PIPELINE_NAME_LEN_MAX: usize = 40;
/// Largest `pipeline.toml` and `form.json`, in bytes, each.
pub const PIPELINE_TEXT_LEN_MAX: usize = 64 << 10;
/// Maximum entries in each list: command, outputs, databases, contacts, hosts and secrets.
pub const PIPELINE_LIST_MAX: usize = 100;
/// Maximum documents of a package.
pub const PIPELINE_DOCUMENTS_MAX: usize = 20;
/// Longest value of `api`, in bytes.
const API_LEN_MAX: usize = 40;
/// Longest name of a secret, in bytes.
const SECRET_NAME_LEN_MAX: usize = 100;

impl Manifest {
    /// Validates the manifest.
    ///
    /// # Errors
    /// Returns a message that names the key and the problem.
    pub fn check(&self) -> Result<(), String> {
        let is_name = |text: &str| {
            text.len() <= PIPELINE_NAME_LEN_MAX
                && text.starts_with(|first: char| first.is_ascii_lowercase())
                && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
        };
        let form =
            format!("at most {PIPELINE_NAME_LEN_MAX} lower-case letters, digits and '-', starting with a letter");
        if !is_name(&self.name) {
            return Err(format!("'name' must be {form}"));
        }
        if self.name == INSTALL || BUILT_IN.iter().any(|(name, _)| *name == self.name && *name != IHC) {
            return Err(format!("'name': '{}' is reserved for a built-in pipeline", self.name));
        }
        let texts = [&self.description].into_iter().chain(&self.licence).chain(&self.contacts).chain(&self.api);
        let is_printable = |text: &str| text.len() <= NAME_LEN_MAX && !text.chars().any(char::is_control);
        if let Some(text) = texts.into_iter().find(|text| !is_printable(text)) {
            let excerpt: String = text.chars().filter(|char| !char.is_control()).take(40).collect();
            return Err(format!(
                "'{excerpt}…': description, licence and contacts may have at most {NAME_LEN_MAX} bytes and no control characters"
            ));
        }
        if self.api.as_ref().is_some_and(|api| api.is_empty() || api.len() > API_LEN_MAX) {
            return Err(format!("'api' must be a version such as \"1\", of at most {API_LEN_MAX} bytes"));
        }
        let lists = [
            self.command.len(),
            self.merge.len(),
            self.outputs.len(),
            self.databases.len(),
            self.contacts.len(),
            self.network.len(),
            self.secrets.len(),
            self.variables.len(),
            self.tes_images.len(),
        ];
        if lists.into_iter().any(|len| len > PIPELINE_LIST_MAX) {
            return Err(format!("no list may have more than {PIPELINE_LIST_MAX} entries"));
        }
        if self.command.first().is_none_or(String::is_empty) {
            return Err("'command' names no program".to_owned());
        }
        if let Some(database) = self.databases.iter().find(|name| !is_name(name)) {
            return Err(format!("'databases': '{database}' must be {form}"));
        }
        for output in &self.outputs {
            if !is_name(&output.name) || !is_path(&output.file) || output.media_type.len() > MEDIA_TYPE_LEN_MAX {
                return Err(format!("'outputs': the name must be {form}, the file a path below /outputs without '..'"));
            }
        }
        self.check_runtime()?;
        if self.inputs.max < self.inputs.min {
            return Err(format!(
                "'inputs': 'max' is {}, but 'min' is {} (both default to 1)",
                self.inputs.max, self.inputs.min
            ));
        }
        self.paths.check()?;
        if self.kind == Kind::Wasm && !self.network.is_empty() {
            return Err("'network': WebAssembly modules have no network".to_owned());
        }
        if let Some(name) = self.secrets.iter().find(|name| !is_secret_name(name)) {
            return Err(format!(
                "'secrets': '{}' is not a valid variable name: use capital letters, digits and '_', such as API_KEY",
                name.escape_debug()
            ));
        }
        if self.documents.len() > PIPELINE_DOCUMENTS_MAX {
            return Err(format!("'documents': at most {PIPELINE_DOCUMENTS_MAX} are allowed"));
        }
        if let Some(path) =
            self.documents.iter().chain(&self.icon).find(|path| !is_path(path) || path.len() > NAME_LEN_MAX)
        {
            return Err(format!("'{}' must be a path in the package without '..'", path.escape_debug()));
        }
        if self.split.is_some() && (self.merge.is_empty() || self.inputs != Inputs::default()) {
            return Err("'split' needs 'merge', and a single input".to_owned());
        }
        if self.input_folder && (self.split.is_some() || self.inputs != Inputs::default()) {
            return Err("'input_folder' cannot be combined with 'inputs' or 'split': remove one of them".to_owned());
        }
        let Resources { time_s, cpu_s, memory_mb, processes, files, disk_mb } = self.resources;
        if [time_s, cpu_s, memory_mb, processes.into(), files.into(), disk_mb].contains(&0) {
            return Err("'resources': each must be at least 1".to_owned());
        }
        Ok(())
    }

    /// Validates the keys that depend on `kind`, and the variables.
    fn check_runtime(&self) -> Result<(), String> {
        if self.image.iter().chain(&self.environment).any(|path| !is_path(path)) {
            return Err("'image' and 'environment' must be paths in the package without '..'".to_owned());
        }
        // A value of several lines would have to pass through the environment of podman, on the host.
        let is_invalid =
            |(name, value): &(&String, &String)| !is_variable_name(name) || value.contains(char::is_control);
        if let Some((name, _)) = self.variables.iter().find(is_invalid) {
            return Err(format!(
                "'variables': '{}' must be a name such as TZ, with one line of text",
                name.escape_debug()
            ));
        }
        let has_image = self.image.is_some();
        let problem = match (self.kind, self.environment.as_deref().map(EnvironmentFormat::of)) {
            (Kind::Process | Kind::Wasm, _) if has_image => "'image' is for containers only",
            (Kind::Container, None) if !has_image => "a container needs 'environment' or 'image', the OCI archive",
            (Kind::Container, Some(format)) if has_image || format != Some(EnvironmentFormat::Image) => {
                "'environment' of a container must be an OCI archive that ends in .tar, and replaces 'image'"
            }
            (Kind::Process, Some(None | Some(EnvironmentFormat::Image))) => {
                "'environment' must end in .txt for pip or .yml for conda; an image needs kind = \"container\""
            }
            (Kind::Wasm, environment) if environment.is_some() || self.gpus > 0 || !self.tes_images.is_empty() => {
                "WebAssembly modules cannot have 'environment', 'gpus' or 'tes_images'"
            }
            _ if self.gpus == 0 && self.gpu_memory_mb > 0 => "'gpu_memory_mb' needs 'gpus'",
            _ => return Ok(()),
        };
        Err(problem.to_owned())
    }

    /// Returns name and version, as in `count-cells@1.4.0`.
    pub fn title(&self) -> String {
        format!("{}@{}", self.name, self.version)
    }
}

/// Whether this is a valid variable name that is not reserved for Microtome or the dynamic loader.
fn is_secret_name(name: &str) -> bool {
    name.len() <= SECRET_NAME_LEN_MAX
        && name.starts_with(|first: char| first.is_ascii_uppercase())
        && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
        && !["MICROTOME_", "LD_"].iter().any(|start| name.starts_with(start))
}

/// Whether a shell accepts this as the name of a variable.
pub fn is_variable_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Whether this is a relative path that cannot leave its base folder.
pub fn is_path(text: &str) -> bool {
    text.len() <= 1024
        && text.split('/').all(|part| !matches!(part, "" | "." | "..") && !part.chars().any(char::is_control))
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(more: &str) -> Manifest {
        let text = format!(
            "name = 'count-cells'\nversion = '1.0.0'\ndescription = 'Counts'\nkind = 'process'\ncommand = ['python3', 'main.py']\n{more}"
        );
        toml::from_str(&text).unwrap()
    }

    #[test]
    fn a_minimal_manifest_is_valid() {
        let manifest = manifest("");
        assert_eq!(manifest.check(), Ok(()));
        assert_eq!(manifest.title(), "count-cells@1.0.0");
        assert_eq!(manifest.resources, Resources::default());
        let json = serde_json::to_value(&manifest).unwrap();
        assert_eq!(serde_json::from_value::<Manifest>(json).unwrap(), manifest);
    }

    #[test]
    fn manifest_errors_name_the_key() {
        for (change, word) in [
            (Manifest { name: "tissue".to_owned(), ..manifest("") }, "built-in"),
            (Manifest { name: "../x".to_owned(), ..manifest("") }, "'name'"),
            (Manifest { command: vec![], ..manifest("") }, "'command'"),
            (Manifest { kind: Kind::Container, ..manifest("") }, "'image'"),
            (manifest("environment = 'image.tar'"), "container"),
            (manifest("environment = '../requirements.txt'"), "'environment'"),
            (manifest("gpu_memory_mb = 1"), "'gpus'"),
            (manifest("[variables]\n'A=B' = ''"), "A=B"),
            (manifest("[variables]\nA = \"1\\n\""), "one line"),
            (manifest("split = 'tiles'"), "'merge'"),
            (manifest("input_folder = true\n[inputs]\nmax = 3"), "'input_folder'"),
            (manifest("[inputs]\nmin = 3"), "'inputs'"),
            (manifest("[inputs]\nmax = 0"), "'min' is 1"),
            (manifest("[paths]\ninputs = '/proc'"), "'inputs'"),
            (manifest("secrets = ['api-key']"), "API_KEY"),
            (manifest("secrets = ['LD_PRELOAD']"), "API_KEY"),
            (Manifest { kind: Kind::Wasm, ..manifest("network = ['a.example:1']") }, "'network'"),
            (manifest("api = ''"), "'api'"),
            (manifest("icon = '../x'"), "../x"),
            (manifest("[resources]\nmemory_mb = 0"), "'resources'"),
            (manifest("[[outputs]]\nname = 'mask'\nfile = '../x'"), "'outputs'"),
            (Manifest { description: "a\nb".to_owned(), ..manifest("") }, "control"),
        ] {
            let rejection = change.check().unwrap_err();
            assert!(rejection.contains(word), "{rejection}");
        }
    }

    #[test]
    fn a_run_may_need_no_input() {
        for inputs in ["[inputs]\nmin = 0", "[inputs]\nmin = 0\nmax = 0"] {
            assert_eq!(manifest(inputs).check(), Ok(()));
        }
    }

    #[test]
    fn the_api_version_may_be_a_string_or_a_number() {
        for (written, api) in [("'1.0.0'", "1.0.0"), ("1", "1"), ("1.0", "1.0")] {
            let manifest = manifest(&format!("api = {written}"));
            assert_eq!((manifest.api.as_deref(), manifest.check()), (Some(api), Ok(())));
        }
    }

    #[test]
    fn paths_stay_below_their_folder() {
        assert!(is_path("a/b.txt") && !is_path("/a") && !is_path("a/../../b") && !is_path("") && !is_path("a//b"));
    }
}
