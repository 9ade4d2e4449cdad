//! `data_dir` under `[node]`: one folder, or one for each disk.

use super::{ConfigError, Setting, env_and_flags::FromText};
use serde::Deserialize;
use std::path::{PathBuf, absolute};

/// More than the largest chassis has disks.
const FOLDERS_MAX: usize = 128;

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged, expecting = "a folder, or a list of folders")]
pub(crate) enum FolderList {
    One(String),
    Several(Vec<String>),
}

impl FromText for FolderList {
    /// A list is written as in the file, because a comma may be part of a name.
    fn from_text(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Line {
            folders: FolderList,
        }
        if !(text.starts_with('[') && text.ends_with(']')) {
            return Ok(Self::One(text.to_owned()));
        }
        let line = toml::from_str::<Line>(&format!("folders = {text}"));
        line.map(|line| line.folders).map_err(|_| r#"write a list of folders as ["/srv/a", "/srv/b"]"#.to_owned())
    }

    fn describe(&self) -> String {
        self.names().join(", ")
    }

    fn warning(&self, _: &str) -> Option<String> {
        let joined =
            self.names().iter().find(|name| [",/", ", /", ";/", ":/", " /"].iter().any(|gap| name.contains(gap)))?;
        Some(format!(r#"'{joined}' is taken as one folder: write several as ["/srv/a", "/srv/b"]"#))
    }
}

impl FolderList {
    fn names(&self) -> &[String] {
        match self {
            Self::One(name) => std::slice::from_ref(name),
            Self::Several(names) => names,
        }
    }
}

impl Setting<FolderList> {
    /// Returns at least one folder.
    pub(super) fn folders(&self) -> Result<Vec<PathBuf>, ConfigError> {
        let folders: Vec<_> = self.value.names().iter().map(PathBuf::from).collect();
        if !(1..=FOLDERS_MAX).contains(&folders.len()) {
            return Err(self.invalid(format!("data_dir takes 1 to {FOLDERS_MAX} folders")));
        }
        let mut real: Vec<_> =
            folders.iter().filter_map(|folder| folder.canonicalize().or_else(|_| absolute(folder)).ok()).collect();
        real.sort();
        match real.windows(2).find(|pair| pair[1].starts_with(&pair[0])) {
            Some(pair) => Err(self.invalid(format!("data_dir has {} twice, or a folder inside it", pair[0].display()))),
            None => Ok(folders),
        }
    }
}
