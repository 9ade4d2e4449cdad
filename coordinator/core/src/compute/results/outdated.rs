//! Says why a run would give other figures today. Batches, schedules, tables and the viewer all ask here.
//!
//! The bytes of a file, the version of a pipeline and the parameters never change: with others, it is another file or another
//! analysis. All else that a result depends on is compared with the present state.

use super::{
    of_slide::slide_of,
    regions::{self, ClassDigests, RegionChange},
};
use crate::{
    compute::{pipelines::databases, runs::pixel_sizes::name_of_size},
    data::{
        encoding::stored_records::StateError,
        records::{
            cluster::Meta,
            materials::Materials,
            runs::{RunOptions, RunRecord},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
        },
    },
};
use microtome_proto::{calibration::DETECTOR_VERSION, pipeline::BUILT_IN};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Outdated {
    PixelSize { used: Option<f64>, now: Option<f64> },
    Detectors,
    EarlierScan,
    Database(String),
    Companion,
    Region(RegionChange),
}

impl fmt::Display for Outdated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PixelSize { used, now } => write!(
                f,
                "This result was made with another pixel size ({}) than the slide has now ({}). Run the analysis again.",
                name_of_size(*used),
                name_of_size(*now)
            ),
            Self::Detectors => f.write_str(
                "An earlier version of the analysis made this result. Run it again before you compare it with newer ones.",
            ),
            Self::Database(name) => write!(
                f,
                "The database '{name}' has changed since this run. Run the analysis again before you compare it with newer ones."
            ),
            Self::EarlierScan => f.write_str("This result is of an earlier scan of the slide. Run the analysis again."),
            Self::Companion => f.write_str("Another input of this run has been replaced or deleted since."),
            Self::Region(RegionChange::Edited) => f.write_str("The region's annotation was edited after this run."),
            Self::Region(RegionChange::Deleted) => f.write_str("The region's annotation was deleted after this run."),
            Self::Region(RegionChange::OtherClass) => f.write_str("The region's annotation no longer has this class."),
            Self::Region(RegionChange::Renamed) => {
                f.write_str("The region's annotation no longer has this name. Run the analysis again.")
            }
            Self::Region(RegionChange::ClassEdited) => {
                f.write_str("The annotations of the region's class have changed since this run.")
            }
            Self::Region(RegionChange::Unknown) => {
                f.write_str("The slide's annotations have changed since this run, perhaps also those of its region.")
            }
        }
    }
}

impl RunRecord {
    pub(crate) fn is_built_in(&self) -> bool {
        self.options.package.is_none() && BUILT_IN.iter().any(|(name, _)| *name == self.pipeline)
    }

    /// Puts the reasons first among the warnings of its result, where every reader looks.
    pub(crate) fn warn_of(&mut self, reasons: &[Outdated]) {
        if !reasons.is_empty()
            && let Some(Value::Object(result)) = &mut self.result
        {
            let mut warnings: Vec<Value> = reasons.iter().map(|reason| reason.to_string().into()).collect();
            match result.remove("warnings") {
                Some(Value::Array(own)) => warnings.extend(own),
                None | Some(Value::Null) => {}
                Some(own) => warnings.push(own),
            }
            result.insert("warnings".to_owned(), warnings.into());
        }
    }
}

/// The reasons that hold even for a run whose request would be made again word for word. Batches and schedules find runs by
/// their request, which has the databases, the inputs and the outline.
pub(crate) fn despite_same_request<V: StateReader + ?Sized>(
    view: &V,
    run: &RunRecord,
) -> Result<Vec<Outdated>, StateError> {
    let mut reasons = Vec::new();
    if run.is_of_earlier_scan {
        reasons.push(Outdated::EarlierScan);
    }
    // A package may mean anything by `mpp`.
    let has_own_size = run.is_built_in() && run.parameters["mpp"].as_f64().is_some();
    if !has_own_size {
        let present = run.present_pixel_sizes(view)?;
        if let Some(input) = run.inputs.iter().find(|input| present.get(*input) != run.pixel_sizes.get(*input)) {
            reasons.push(Outdated::PixelSize {
                used: run.pixel_sizes.get(input).copied(),
                now: present.get(input).copied(),
            });
        }
    }
    if let Some(result) = &run.result
        && run.is_built_in()
        && run.shard_of().is_none()
        && result["method"]["version"].as_u64() < Some(detector_version(view)?)
    {
        reasons.push(Outdated::Detectors);
    }
    Ok(reasons)
}

/// The state machine asks too, so all coordinators must know the version.
fn detector_version<V: StateReader + ?Sized>(view: &V) -> Result<u64, StateError> {
    let protocol = view.get_record::<Meta>(&())?.unwrap_or_default().protocol();
    Ok(if protocol >= since::TISSUE_AT_FIXED_SCALE { DETECTOR_VERSION } else { 2 })
}

/// An overwritten file stays for a while, for those who are reading it.
fn has_lost_a_companion(view: &dyn StateReader, run: &RunRecord) -> Result<bool, StateError> {
    let slide = slide_of(view, run)?;
    for input in run.inputs.iter().filter(|input| Some(*input) != slide) {
        let Some(file) = view.get_record::<Materials>(input)? else { return Ok(true) };
        if file.is_deleted() || file.is_trashed() || file.has_lost_its_key() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Judges many runs, and reads each database and each class once.
#[derive(Debug, Default)]
pub(crate) struct Judge {
    /// The options that a run would get for each database. They are empty if it is gone.
    databases: BTreeMap<String, RunOptions>,
    classes: ClassDigests,
}

impl Judge {
    /// A result is current if there is no reason.
    pub(crate) fn reasons(&mut self, view: &dyn StateReader, run: &RunRecord) -> Result<Vec<Outdated>, StateError> {
        let mut reasons = despite_same_request(view, run)?;
        if let Some(slide) = run.inputs.first() {
            reasons.extend(regions::change_of(view, slide, run, &mut self.classes)?.map(Outdated::Region));
        }
        if run.inputs.len() > 1 && has_lost_a_companion(view, run)? {
            reasons.push(Outdated::Companion);
        }
        let listed = run.options.databases.iter().filter_map(|file| file.key.split('/').next());
        let names: BTreeSet<_> = listed.chain(run.options.large_databases.iter().map(|large| &*large.name)).collect();
        for name in names {
            if self.has_changed(view, name, &run.options)? {
                reasons.push(Outdated::Database(name.to_owned()));
            }
        }
        Ok(reasons)
    }

    fn has_changed(&mut self, view: &dyn StateReader, name: &str, used: &RunOptions) -> Result<bool, StateError> {
        if !self.databases.contains_key(name) {
            let mut present = RunOptions::default();
            drop(databases::add(view, name, &mut present)?);
            self.databases.insert(name.to_owned(), present);
        }
        let present = &self.databases[name];
        let files = used.databases.iter().filter(|file| file.key.split('/').next() == Some(name));
        let large = used.large_databases.iter().filter(|large| large.name == name);
        Ok(files.ne(&present.databases) || large.ne(&present.large_databases))
    }
}
