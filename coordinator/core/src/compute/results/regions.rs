//! The regions of runs, and whether the annotations that they were made from still give them.

use crate::{
    compute::runs::large_regions::is_region,
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            annotations::{AnnotationTotals, Annotations},
            runs::RunRecord,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::annotations::pages,
};
use microtome_annotation::{ClassMember, member_of_class};
use microtome_proto::MaterialId;
use serde_json::Value;
use std::collections::BTreeMap;

/// The member of a region that has the [`Outlines::digest`] of its annotations.
pub const OUTLINES: &str = "outlines";

/// In characters. The name becomes a part of file names.
pub const NAME_LEN_MAX: usize = 80;

/// Writes wait while annotations are read. Beyond this, any later change makes the region of a class doubtful.
const COMPARED_BYTES_MAX: u64 = 16 << 20;

/// A region is made from the annotations at most this long before its run is recorded.
const SUBMISSION_MS_MAX: u64 = 60_000;

/// What a run's region is known by, whatever its outline. The default is the whole slide.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RegionName {
    pub(crate) name: String,
    /// That of its annotation, if it is one.
    pub(crate) id: String,
    /// The class by which it was chosen.
    pub(crate) class: String,
}

impl RegionName {
    pub(crate) fn of(run: &RunRecord) -> Self {
        let Some(region) = region_in(run) else { return Self::default() };
        let text = |member: &str| region[member].as_str().unwrap_or_default().to_owned();
        let mut name = text("name");
        if name.is_empty() {
            name = format!("Region {:.8}", blake3::hash(region.to_string().as_bytes()).to_hex().as_str());
        }
        Self { name, id: text("annotation"), class: text("class") }
    }

    /// An annotation stays the same region under another name or class.
    pub(crate) fn identity(&self) -> String {
        if self.id.is_empty() { format!("name {}", self.name.to_lowercase()) } else { format!("id {}", self.id) }
    }
}

pub(crate) fn region_in(run: &RunRecord) -> Option<&Value> {
    run.parameters.as_object()?.values().find(|value| is_region(value))
}

/// The shapes of some annotations, whatever their ids and their order.
#[derive(Debug, Default)]
pub struct Outlines {
    drawn: Vec<[u8; 32]>,
    tiles: Vec<[u8; 32]>,
}

impl Outlines {
    pub fn of(feature: &Value) -> Self {
        let mut outlines = Self::default();
        outlines.add(ClassMember::Drawn, feature);
        outlines
    }

    pub fn add(&mut self, member: ClassMember, feature: &Value) {
        let hash = *blake3::hash(feature["geometry"].to_string().as_bytes()).as_bytes();
        match member {
            ClassMember::Drawn => self.drawn.push(hash),
            ClassMember::Tile => self.tiles.push(hash),
        }
    }

    /// A classifier's tiles stand for a class only where nobody has drawn it.
    pub const fn counted(&self) -> ClassMember {
        if self.drawn.is_empty() { ClassMember::Tile } else { ClassMember::Drawn }
    }

    pub fn digest(&self) -> String {
        let mut hashes = if self.drawn.is_empty() { self.tiles.clone() } else { self.drawn.clone() };
        hashes.sort_unstable();
        format!("{:.32}", blake3::hash(hashes.as_flattened()).to_hex().as_str())
    }
}

/// What has become of a region's annotations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegionChange {
    Edited,
    Deleted,
    OtherClass,
    Renamed,
    /// One of the class was added, edited or deleted.
    ClassEdited,
    /// The run does not record its annotations, or they are too many to compare.
    Unknown,
}

/// By the slide, the version of its annotations, and the class.
pub(super) type ClassDigests = BTreeMap<(MaterialId, u64, String), String>;

pub(super) fn change_of(
    view: &dyn StateReader,
    slide: &MaterialId,
    run: &RunRecord,
    known: &mut ClassDigests,
) -> Result<Option<RegionChange>, StateError> {
    let Some(region) = region_in(run) else { return Ok(None) };
    let digest = region[OUTLINES].as_str();
    let class = region["class"].as_str();
    if let Some(id) = region["annotation"].as_str() {
        let Some(record) = pages::current(view, slide, id)? else { return Ok(None) };
        let Some(feature) = parsed(record.feature.as_deref()) else { return Ok(Some(RegionChange::Deleted)) };
        let is_edited = match digest {
            Some(digest) => Outlines::of(&feature).digest() != digest,
            None => {
                record.at > run.created_at && !are_alike(&region["coordinates"], &feature["geometry"]["coordinates"])
            }
        };
        if is_edited {
            return Ok(Some(RegionChange::Edited));
        }
        if class.is_some_and(|class| member_of_class(&feature, class).is_none()) {
            return Ok(Some(RegionChange::OtherClass));
        }
        return Ok(if is_renamed(region, id, &feature) { Some(RegionChange::Renamed) } else { None });
    }
    let Some(totals) = view.get_record::<AnnotationTotals>(slide)? else { return Ok(None) };
    let Some(last) = view.get_record::<Annotations>(&(slide.clone(), totals.version))? else { return Ok(None) };
    if last.at.plus_millis(SUBMISSION_MS_MAX) < run.created_at {
        return Ok(None);
    }
    if let (Some(class), Some(digest)) = (class, digest)
        && totals.current_bytes <= COMPARED_BYTES_MAX
    {
        let key = (slide.clone(), totals.version, class.to_owned());
        if !known.contains_key(&key) {
            known.insert(key.clone(), outlines_of_class(view, slide, class)?.digest());
        }
        return Ok(if known[&key] == digest { None } else { Some(RegionChange::ClassEdited) });
    }
    let may_differ = region["name"].is_string() && last.at > run.created_at;
    Ok(if may_differ { Some(RegionChange::Unknown) } else { None })
}

/// Compares nested lists of numbers. A browser writes `1.0` as `1`.
fn are_alike(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| are_alike(one, other))
        }
        _ => one.as_f64() == other.as_f64(),
    }
}

/// The region of an annotation without a name is named after the start of its id.
fn is_renamed(region: &Value, id: &str, feature: &Value) -> bool {
    let Some(then) = region["name"].as_str() else { return false };
    let now = feature["properties"]["name"].as_str().unwrap_or_default().trim();
    if now.is_empty() {
        return then.chars().count() < NAME_LEN_MAX && !then.ends_with(&format!(" {id:.8}"));
    }
    format!("{now:.NAME_LEN_MAX$}").trim() != format!("{:.NAME_LEN_MAX$}", then.trim()).trim()
}

fn outlines_of_class(view: &dyn StateReader, slide: &MaterialId, class: &str) -> Result<Outlines, StateError> {
    let mut outlines = Outlines::default();
    for entry in view.scan_records::<Annotations>(&key_encoding::material(slide), None) {
        if let Some(feature) = parsed(entry?.1.feature.as_deref())
            && let Some(member) = member_of_class(&feature, class)
        {
            outlines.add(member, &feature);
        }
    }
    Ok(outlines)
}

fn parsed(feature: Option<&str>) -> Option<Value> {
    serde_json::from_str(feature?).ok()
}
