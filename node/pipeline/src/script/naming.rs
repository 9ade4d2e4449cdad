//! Relates a script to the installed pipelines: which one it is, or which name and version it gets.

use super::Script;
use microtome_proto::pipeline::{BUILT_IN, INSTALL, PIPELINE_NAME_LEN_MAX, Pipeline, PipelineLimits};

/// Leaves room for a colleague's name.
const STEM_LEN_MAX: usize = 28;

/// Who installs a script, and where.
#[derive(Debug, Clone, Default)]
pub struct ScriptHome {
    /// The space with its limits. Without one, the script is installed for everybody.
    pub space: Option<(String, PipelineLimits)>,
    /// The user's name. Empty for a token without an account.
    pub author: String,
}

impl ScriptHome {
    fn qualified(&self, name: &str) -> String {
        match &self.space {
            Some((space, _)) => format!("{space}/{name}"),
            None => name.to_owned(),
        }
    }
}

impl Script {
    /// Returns the pipeline that already is this script. As with layers, the hash is only its installer's claim, so
    /// pipelines of other spaces are not trusted.
    pub fn installed_as<'a>(&self, home: &ScriptHome, pipelines: &'a [Pipeline]) -> Option<&'a Pipeline> {
        pipelines.iter().find(|pipeline| {
            let Some(manifest) = &pipeline.manifest else { return false };
            if pipeline.form["script"]["hash"] != self.hash {
                return false;
            }
            if pipeline.name == manifest.title() {
                return true;
            }
            let Some((space, limits)) = &home.space else { return false };
            pipeline.name == home.qualified(&manifest.title()) && limits.check(manifest, space).is_ok()
        })
    }

    /// Returns the name, and the last number of the version. An edit continues its author's earlier versions, and
    /// never those of a colleague's script or of another pipeline, which schedules may follow.
    pub(super) fn next_version(&self, home: &ScriptHome, pipelines: &[Pipeline]) -> (String, u64) {
        let mut taken = Vec::new();
        let mut latest = None;
        for pipeline in pipelines {
            let Some(manifest) = &pipeline.manifest else { continue };
            if pipeline.name != home.qualified(&manifest.title()) {
                continue;
            }
            taken.push(manifest.name.as_str());
            let origin = &pipeline.form["script"];
            if origin["file"] == self.file_name && origin["author"] == home.author {
                latest = latest.max(Some((manifest.version.patch, &manifest.name)));
            }
        }
        if let Some((number, name)) = latest {
            return (name.clone(), number.saturating_add(1));
        }
        let stem = stem_of(&self.file_name);
        let mut name = stem.clone();
        if taken.contains(&name.as_str()) {
            name = plain(&format!("{stem}-{}", home.author), PIPELINE_NAME_LEN_MAX);
        }
        let mut number = 1;
        while taken.contains(&name.as_str()) {
            number += 1;
            name = format!("{stem}-{number}");
        }
        (name, 1)
    }
}

fn stem_of(file_name: &str) -> String {
    let stem = plain(file_name.rsplit_once('.').map_or(file_name, |(stem, _)| stem), STEM_LEN_MAX);
    let is_reserved = stem == INSTALL || stem == "embed" || BUILT_IN.iter().any(|(name, _)| *name == stem);
    if is_reserved || !stem.starts_with(|first: char| first.is_ascii_lowercase()) {
        return plain(&format!("script-{stem}"), STEM_LEN_MAX);
    }
    stem
}

/// Keeps only what a pipeline's name may have.
fn plain(text: &str, len_max: usize) -> String {
    let words: Vec<_> =
        text.split(|char: char| !char.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let mut name = words.join("-").to_ascii_lowercase();
    name.truncate(len_max);
    name.trim_end_matches('-').to_owned()
}
