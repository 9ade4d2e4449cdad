//! How slides find their case, and what the check of each scan has found.

use crate::{CaseId, MaterialId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name of the case in which a team's slides wait for a person's decision.
pub const NEEDS_A_CASE: &str = "Needs a case";

/// The most examples, and the most spaces, of one rule.
pub const RULE_ITEMS_MAX: usize = 32;
/// The most slides that a case can expect, or one request can ask about.
pub const SLIDES_MAX: usize = 1_000;

/// A file name or barcode, and which of its pieces is what.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NameExample {
    /// Such as `S26-01234_A1_HE.svs`.
    pub text: String,
    /// Such as `S26-01234`.
    pub accession: String,
    /// Such as `A`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<String>,
    /// Such as `1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// Such as `HE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
}

/// How arriving slides are put into a team's cases. Without examples or announcements, none is. A request that lacks an
/// optional field leaves it as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IntakeRule {
    /// One for each form of accession number.
    pub examples: Vec<NameExample>,
    /// Whether it takes the slides that members upload outside a case or space.
    pub from_members: bool,
    /// The spaces whose slides it takes. Only an administrator of the cluster adds one.
    pub spaces: Vec<String>,
    /// Webhooks and `mailto:` addresses that are told of each complete case.
    pub notify: Vec<String>,
    /// Barcodes that have the number at fixed places among other letters or digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub barcodes: Option<Vec<BarcodeExample>>,
    /// The sources that neither file nor contradict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignored_sources: Option<Vec<IntakeSource>>,
    /// Whether it takes what the cluster's administrators upload outside a case or space. Without logins, everybody is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_administrators: Option<bool>,
}

/// A barcode, and which of its characters are the accession number.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct BarcodeExample {
    /// Such as `S26012340101`.
    pub text: String,
    /// Such as `S26-01234`.
    pub accession: String,
}

/// What can say to which case a slide belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum IntakeSource {
    /// DICOM's Accession Number.
    Accession,
    /// DICOM's Container Identifier.
    Container,
    /// DICOM's Patient ID.
    Patient,
    /// The barcodes in the file's metadata.
    Metadata,
    /// The barcodes in the label or macro picture.
    Label,
    /// The file name.
    Name,
    /// The names of the folders that the file came in.
    Folder,
}

/// Where an accession number was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NumberSource {
    /// The DICOM attributes.
    Dicom,
    /// The barcode in the file's metadata.
    Metadata,
    /// A barcode in the label or macro picture.
    Label,
    /// The name of the file or of its folder.
    Name,
}

/// The accession number, part, block and stain from one source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NumberReading {
    /// The source.
    pub source: NumberSource,
    /// In the spelling of the rule's example.
    pub accession: String,
    /// The part of the specimen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<String>,
    /// The block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// The stain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
}

/// The advice on a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Nothing was found.
    Good,
    /// Somebody should look at it.
    Look,
}

/// A kind of scan defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DefectKind {
    /// It shows only glass.
    NoTissue,
    /// A tenth of the tissue or more is blurred.
    Blurred,
    /// Tissue reaches the edge of the scan.
    CutOff,
    /// The brightness jumps along straight lines.
    Stripes,
    /// Tiles cannot be decoded.
    UnreadableTiles,
    /// The file states no scale.
    NoPixelSize,
    /// Somebody has drawn on the glass.
    PenMarks,
}

/// One reason to look at a scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "SentDefect", into = "SentDefect")]
pub struct ScanDefect {
    /// For programs.
    pub kind: DefectKind,
    /// For people.
    pub text: String,
    /// Where: x, y, width and height in pixels of level 0.
    pub areas: Vec<[u64; 4]>,
}

/// One reason to look at a scan.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
struct SentDefect {
    /// The kind. For pen marks it is `stripes`, and `exact_kind` names them.
    kind: DefectKind,
    /// The kind, where `kind` cannot name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    exact_kind: Option<DefectKind>,
    /// For people.
    text: String,
    /// Where: x, y, width and height in pixels of level 0.
    areas: Vec<[u64; 4]>,
}

impl From<ScanDefect> for SentDefect {
    fn from(ScanDefect { kind, text, areas }: ScanDefect) -> Self {
        if kind == DefectKind::PenMarks {
            return Self { kind: DefectKind::Stripes, exact_kind: Some(kind), text, areas };
        }
        Self { kind, exact_kind: None, text, areas }
    }
}

impl From<SentDefect> for ScanDefect {
    fn from(sent: SentDefect) -> Self {
        Self { kind: sent.exact_kind.unwrap_or(sent.kind), text: sent.text, areas: sent.areas }
    }
}

/// The verdict and the barcodes of a new slide.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ScanReport {
    /// Absent if the scan could not be checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The reasons for the verdict `look`.
    pub defects: Vec<ScanDefect>,
    /// Barcodes in its pictures, and DICOM's container identifier.
    pub codes: Vec<(NumberSource, String)>,
    /// DICOM's accession number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accession: Option<String>,
}

/// `GET /v1/materials/{id}/intake`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideIntake {
    /// Whether the check, and the rule after it, are still to come.
    pub pending: bool,
    /// Absent for files from before the upgrade.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scan: Option<ScanReport>,
    /// The accession numbers that its sources give.
    pub readings: Vec<NumberReading>,
    /// Set if a rule has chosen its case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filed_by: Option<NumberSource>,
    /// Whether a source gives another number or patient than its case has.
    pub mismatch: bool,
    /// An earlier scan of the same glass slide in its case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rescan_of: Option<MaterialId>,
    /// Why the slide waits, or is marked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// The folder that it came in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// Its part and block, such as `A1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// Its stain, if that is a common or an announced one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
    /// In a preview, whether the rule moves it: into its case, or into "Needs a case".
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moves: bool,
}

/// One slide in a rule's preview.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlannedFiling {
    /// The slide.
    pub material: MaterialId,
    /// Its name.
    pub name: String,
    /// The numbers from its sources.
    pub readings: Vec<NumberReading>,
    /// Absent if it would need a case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accession: Option<String>,
    /// Whether the team lacks that case.
    pub creates_case: bool,
    /// Whether the rule leaves it where it is, for example in its case.
    pub is_filed: bool,
    /// Why the slide waits, or is marked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// The folder that it came in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// Its part and block, such as `A1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// Its stain, if that is a common or an announced one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
    /// In a preview, whether the rule moves it: into its case, or into "Needs a case".
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moves: bool,
}

/// `POST /v1/teams/{id}/intake/filings`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileSlide {
    /// The slide.
    pub material: MaterialId,
    /// The case's number, or `Needs a case`. A missing case is created.
    pub accession: String,
}

/// `POST /v1/teams/{id}/intake/arrivals`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ApplyRule {
    /// A slide that has no case, or waits for one.
    pub material: MaterialId,
}

/// `POST /v1/cases/{id}/mismatches`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MismatchQuery {
    /// Files that are about to be uploaded.
    #[serde(default)]
    pub names: Vec<String>,
    /// Files that are about to be moved.
    #[serde(default)]
    pub materials: Vec<MaterialId>,
}

/// A file that seems to belong to another case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Mismatch {
    /// The file's name.
    pub name: String,
    /// The other number.
    pub reading: NumberReading,
}

/// `GET /v1/lookup`. Needs `accession` or `barcode`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LookupQuery {
    /// A case's whole number. Letter case and separators do not matter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accession: Option<String>,
    /// A slide's id or barcode, or whole pieces of its name, such as `A1_HE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slide: Option<String>,
    /// A slide's whole barcode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub barcode: Option<String>,
}

/// A case that a lookup has found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LookupMatch {
    /// Its id.
    pub case: CaseId,
    /// Its number.
    pub accession: String,
    /// Its team.
    pub team_name: String,
    /// Its matching slides, newest first.
    pub slides: Vec<MaterialId>,
}
