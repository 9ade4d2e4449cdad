//! Ignore rules for folders. By default they cover other programs' private and temporary files.

use glob::{MatchOptions, Pattern};
use microtome_slide::is_zarr_metadata;
use std::{ffi::OsStr, path::Path, str::FromStr};

/// Patterns that are ignored by default.
const DEFAULTS: [&str; 23] = [
    "$RECYCLE.BIN",
    "System Volume Information",
    "#recycle",
    "#snapshot",
    "~snapshot",
    "@GMT-*",
    "@Recently-Snapshot",
    "@eaDir",
    "@Recycle",
    "DfsrPrivate",
    "lost+found",
    "RECYCLER",
    "Thumbs.db",
    "desktop.ini",
    "~$*",
    "*~",
    "*.tmp",
    "*.temp",
    "*.part",
    "*.partial",
    "*.filepart",
    "*.crdownload",
    "*.download",
];

const OPTIONS: MatchOptions =
    MatchOptions { case_sensitive: false, require_literal_separator: true, require_literal_leading_dot: false };

/// A glob of files to skip, such as `*.log`. After a leading `!`, of files to include.
#[derive(Debug, Clone)]
pub struct IgnoreRule {
    pattern: Pattern,
    /// Set by a leading `!`: includes files that an earlier rule ignores.
    is_exception: bool,
}

impl FromStr for IgnoreRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let rest = text.strip_prefix('!');
        let pattern = rest.unwrap_or(text).trim_end_matches('/');
        if pattern.is_empty() {
            return Err("the pattern is empty: expected a glob such as *.log".to_owned());
        }
        let pattern =
            Pattern::new(pattern).map_err(|error| format!("'{text}' is not a valid pattern: {}", error.msg))?;
        Ok(Self { pattern, is_exception: rest.is_some() })
    }
}

/// All rules; the last one that matches decides.
#[derive(Debug)]
pub struct IgnoreList(Vec<IgnoreRule>);

impl IgnoreList {
    /// The defaults, and then `more`.
    pub fn new(more: &[IgnoreRule]) -> Self {
        let defaults = DEFAULTS.iter().filter_map(|text| text.parse().ok());
        Self(defaults.chain(more.iter().cloned()).collect())
    }

    /// Whether a relative path is ignored. A pattern with a slash matches the whole path, any other only the name.
    pub fn contains(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default();
        // Hidden files are usually incomplete or private to another program.
        let is_hidden = name.as_encoded_bytes().starts_with(b".") && !name.to_str().is_some_and(is_zarr_metadata);
        let matches = |pattern: &Pattern| {
            // Most names are settled by their last letter, which is much quicker than a glob.
            if let (Some(wanted), Some(last)) = (pattern.as_str().as_bytes().last(), name.as_encoded_bytes().last())
                && wanted.is_ascii_alphanumeric()
                && !wanted.eq_ignore_ascii_case(last)
            {
                return false;
            }
            if pattern.as_str().contains('/') {
                pattern.matches_path_with(path, OPTIONS)
            } else {
                pattern.matches_path_with(Path::new::<OsStr>(name), OPTIONS)
            }
        };
        // A wildcard does not bring hidden files back.
        let applies = |rule: &&IgnoreRule| {
            !is_hidden || rule.pattern.as_str().rsplit('/').next().is_some_and(|name| name.starts_with('.'))
        };
        self.0
            .iter()
            .rev()
            .filter(applies)
            .find(|rule| matches(&rule.pattern))
            .map_or(is_hidden, |rule| !rule.is_exception)
    }

    /// Formats the rules for display.
    pub(crate) fn describe(&self) -> String {
        let format_rule =
            |rule: &IgnoreRule| format!("{}{}", if rule.is_exception { "not " } else { "" }, rule.pattern);
        self.0.iter().map(format_rule).collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_rules_can_be_extended_and_overridden() {
        let rules =
            |texts: &[&str]| IgnoreList::new(&texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<_>>());
        let defaults = rules(&[]);
        for name in
            ["Thumbs.db", "monday/THUMBS.DB", "~$report.docx", "a.svs.partial", ".DS_Store", "x.TMP", "a.crdownload"]
        {
            assert!(defaults.contains(Path::new(name)), "{name}");
        }
        for folder in ["~snapshot", "x/@Recently-Snapshot", "@GMT-2026.12.01-01.00.00", "DfsrPrivate", "lost+found"] {
            assert!(defaults.contains(Path::new(folder)), "{folder}");
        }
        for name in ["a.svs", "monday", "partial.svs", "thumbs.db.svs"] {
            assert!(!defaults.contains(Path::new(name)), "{name}");
        }
        let custom = rules(&["*.log", "old/*", "!*.tmp"]);
        assert!(custom.contains(Path::new("x/run.log")) && custom.contains(Path::new("old/a.svs")));
        assert!(!custom.contains(Path::new("older/a.svs")) && !custom.contains(Path::new("a.tmp")));
        assert!("a[".parse::<IgnoreRule>().is_err() && "".parse::<IgnoreRule>().is_err());
    }
}
