//! The paths of share links, and how nodes ask a coordinator what one leads to.

use crate::{
    Code, MaterialId, Problem, ShareId, Timestamp, account::Confidential, redaction::Redaction, text::percent_encoded,
};
use serde::{Deserialize, Serialize};

/// The route of share links on all servers.
pub const SHARE_ROUTE: &str = "/t/{token}/{*rest}";

/// A file or folder behind a share link.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SharedPath {
    /// The link's token.
    pub token: Confidential,
    /// The decoded path below `files/`. That of a folder is empty or ends with a slash. With an alias, a series UID.
    pub path: String,
    /// [`Alias::slide`], which DICOMweb uses instead of a path.
    pub alias: Option<u64>,
}

/// The form in which a link's file is requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Representation<'a> {
    /// `files/PATH`.
    Bytes,
    /// `refs/PATH.json`.
    References,
    /// `slides/PATH/-/REST`: the description, tiles and regions.
    Slide(&'a str),
    /// `zarr/PATH.zarr/KEY` or `zarr3/PATH.zarr/KEY`.
    Zarr(ZarrVersion, &'a str),
    /// `dicomweb/studies/UID/series/UID/REST`.
    DicomSeries(&'a str),
    /// Any other `dicomweb/REST`.
    DicomSearch(&'a str),
}

/// The version of Zarr's storage format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ZarrVersion {
    /// For OME-Zarr 0.4.
    V2,
    /// For OME-Zarr 0.5.
    V3,
}

impl SharedPath {
    /// Interprets the parameters of [`SHARE_ROUTE`].
    ///
    /// # Errors
    /// `not_found` if `rest` names no [`Representation`].
    pub fn parse(token: String, rest: &str) -> Result<(Self, Representation<'_>), Problem> {
        let (tree, rest) = rest.split_once('/').unwrap_or((rest, ""));
        if token.ends_with(crate::consultation::VIEW_ONLY) && tree != "slides" {
            return Err(Problem::new(Code::Forbidden, "this link is for viewing only"));
        }
        let zarr =
            |version| rest.rsplit_once(".zarr/").map(|(path, key)| (path, None, Representation::Zarr(version, key)));
        let parsed = match tree {
            "files" => Some((rest, None, Representation::Bytes)),
            "refs" => rest.strip_suffix(".json").map(|path| (path, None, Representation::References)),
            "slides" => rest.rsplit_once("/-/").map(|(path, rest)| (path, None, Representation::Slide(rest))),
            "zarr" => zarr(ZarrVersion::V2),
            "zarr3" => zarr(ZarrVersion::V3),
            "dicomweb" => Some(match dicom_series(rest) {
                Some((uid, rest)) => (
                    uid,
                    Some(Alias::of_uid(uid).map_or(0, |(alias, _)| alias.slide)),
                    Representation::DicomSeries(rest),
                ),
                None => ("", None, Representation::DicomSearch(rest)),
            }),
            _ => None,
        };
        let trees = "files/PATH, refs/PATH.json, slides/PATH/-/slide, zarr/PATH.zarr/, zarr3/PATH.zarr/ and dicomweb/";
        let (path, alias, representation) =
            parsed.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no such path: a link has {trees}")))?;
        Ok((Self { token: Confidential(token), path: path.to_owned(), alias }, representation))
    }

    /// Returns the URL path of the file or folder in a tree, such as `files`.
    pub fn url_path(&self, tree: &str) -> String {
        let segments: Vec<_> = self.path.split('/').map(percent_encoded).collect();
        format!("/t/{}/{tree}/{}", self.token.0, segments.join("/"))
    }

    /// Returns the error for a path that leads nowhere.
    pub fn not_found(&self) -> Problem {
        match self.alias {
            Some(_) => Problem::new(Code::NotFound, "the link has no series with this UID"),
            None => Problem::new(Code::NotFound, format!("the link has no file or folder '{:.200}'", self.path)),
        }
    }
}

fn dicom_series(path: &str) -> Option<(&str, &str)> {
    let (_, series) = path.strip_prefix("studies/")?.split_once("/series/")?;
    Some(series.split_once('/').unwrap_or((series, ""))).filter(|(uid, _)| !uid.is_empty())
}

/// Names a material in one share. It reveals nothing about the material, and differs between shares.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alias {
    /// 48 random bits for the share and its policy.
    pub share: u64,
    /// The material's encrypted sequence number.
    pub slide: u64,
}

impl Alias {
    /// Returns the DICOM UID of one of the material's objects.
    pub fn uid(self, object: u16) -> String {
        format!("2.25.{}", (u128::from(self.share) << 80) | (u128::from(object) << 64) | u128::from(self.slide))
    }

    /// The inverse of [`uid`](Self::uid).
    pub fn of_uid(uid: &str) -> Option<(Self, u16)> {
        let number: u128 = uid.strip_prefix("2.25.")?.parse().ok()?;
        Some((Self { share: (number >> 80) as u64, slide: number as u64 }, (number >> 64) as u16))
    }
}

/// A material, as a share shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedMaterial {
    /// The share that allows reading it.
    pub share: ShareId,
    /// Must not be given out if identifiers are hidden.
    pub material: MaterialId,
    /// For a slide of several files, the rest of the path. It may be empty.
    pub inner_path: Option<String>,
    /// The policy in force.
    pub hide: Redaction,
    /// Its name in this share.
    pub alias: Alias,
    /// The name to show.
    pub name: String,
    /// Identifies the bytes that are given out. Without quotes.
    pub etag: String,
    /// The time to show.
    pub created_at: Timestamp,
    /// Set if a case is shared.
    pub case: Option<SharedCase>,
    /// Whether it is a plain picture, which the policy would withhold if the share's creator had not included it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_included_picture: bool,
}

/// A case, as a share shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedCase {
    /// The name to show.
    pub name: String,
    /// The time to show.
    pub created_at: Timestamp,
}

impl SharedMaterial {
    /// Returns the id to show.
    pub fn shown_id(&self) -> MaterialId {
        let alias = (self.hide == Redaction::Identifiers).then(|| format!("m-{:016x}", self.alias.slide).parse().ok());
        alias.flatten().unwrap_or_else(|| self.material.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_tree_is_split_into_the_path_and_the_rest() {
        let alias = Alias { share: (1 << 48) - 1, slide: u64::MAX - 1 };
        assert_eq!(Alias::of_uid(&alias.uid(7)), Some((alias, 7)));
        let frame = format!("dicomweb/studies/1/series/{}/instances/2/frames/3", alias.uid(2));
        for (rest, path, slide, representation) in [
            ("files", "", None, Representation::Bytes),
            ("slides/a/-/b.svs/-/tiles/0/1_2.jpg", "a/-/b.svs", None, Representation::Slide("tiles/0/1_2.jpg")),
            ("zarr3/a.zarr/b.svs.zarr/0/c/0", "a.zarr/b.svs", None, Representation::Zarr(ZarrVersion::V3, "0/c/0")),
            ("dicomweb/studies/1/series", "", None, Representation::DicomSearch("studies/1/series")),
            (&frame, &alias.uid(2), Some(alias.slide), Representation::DicomSeries("instances/2/frames/3")),
        ] {
            let (link, parsed) = SharedPath::parse(String::new(), rest).unwrap();
            assert_eq!((&*link.path, link.alias, parsed), (path, slide, representation));
        }
        assert!(
            ["", "refs/a", "zarr/a.svs", "other/a"].iter().all(|rest| SharedPath::parse(String::new(), rest).is_err())
        );
    }
}
