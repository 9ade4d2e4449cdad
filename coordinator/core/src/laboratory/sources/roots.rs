//! Finds the configured root that allows a source.

use crate::data::records::sources::SourceSettings;
use microtome_proto::{Code, Problem, internal::sources::SourcePlace, source::AttachSource};

const FOLDER_SCAN_S: u32 = 60;
const FOLDER_VERIFY_S: u32 = 90 * 86_400;
/// Requests to a bucket may cost money.
const BUCKET_SCAN_S: u32 = 900;

/// The coordinators' part of `[sources.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceRoot {
    pub name: String,
    pub location: String,
    /// The root is attached to this space unasked, unless that has had a source.
    pub space: Option<String>,
}

impl SourceRoot {
    pub fn settings(&self, folder: String) -> SourceSettings {
        let is_folder = self.location.starts_with('/');
        SourceSettings {
            location: format!("{}/{folder}", self.location.trim_end_matches('/')).trim_end_matches('/').to_owned(),
            place: SourcePlace { root: self.name.clone(), folder },
            scan_every_s: if is_folder { FOLDER_SCAN_S } else { BUCKET_SCAN_S },
            verify_every_s: if is_folder { FOLDER_VERIFY_S } else { 0 },
            nodes: Vec::new(),
            exclude: Vec::new(),
            follows_links: false,
            population: 0,
        }
    }
}

pub fn resolve(
    roots: &[SourceRoot],
    request: AttachSource,
    earlier: Option<SourceSettings>,
) -> Result<SourceSettings, Problem> {
    let wanted = names(&request.location);
    let allowing = roots.iter().filter(|root| wanted.starts_with(&names(&root.location)) && !wanted.contains(&".."));
    let Some(root) = allowing.max_by_key(|root| root.location.len()) else {
        let allowed: Vec<_> = roots.iter().map(|root| root.location.as_str()).collect();
        let allowed = if allowed.is_empty() { "none".to_owned() } else { allowed.join(", ") };
        let detail = format!("'{}' is not within a root for sources (configured: {allowed})", request.location);
        let way_out = "Give its full path without '..', or add it as [sources.NAME] to the servers' configuration and restart them.".to_owned();
        return Err(Problem { way_out, ..Problem::new(Code::Conflict, detail) });
    };
    let new = root.settings(wanted[names(&root.location).len()..].join("/"));
    let before = earlier.unwrap_or_else(|| new.clone());
    Ok(SourceSettings {
        scan_every_s: request.scan_every_s.unwrap_or(before.scan_every_s),
        verify_every_s: request.verify_every_s.unwrap_or(before.verify_every_s),
        nodes: request.nodes.unwrap_or(before.nodes),
        exclude: request.exclude.unwrap_or(before.exclude),
        follows_links: request.follow_links.unwrap_or(before.follows_links),
        population: request.population.unwrap_or(before.population),
        ..new
    })
}

/// The first is the scheme, or empty for an absolute path.
fn names(location: &str) -> Vec<&str> {
    let mut names = location.split('/');
    let first = names.next().map(|first| if first == "S3:" { "s3:" } else { first });
    first.into_iter().chain(names.filter(|name| !matches!(*name, "" | "."))).collect()
}
