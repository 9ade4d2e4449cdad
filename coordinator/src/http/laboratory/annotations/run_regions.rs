//! Lets runs and batches name their regions by the id or the class of annotations.
//!
//! A run keeps the area itself, so that a later edit changes neither its result nor its record.

use crate::{
    core::{
        compute::results::regions::{NAME_LEN_MAX, OUTLINES, Outlines},
        data::{
            commands::pipelines::NewBatch,
            records::{
                annotations::{AnnotationRecord, AnnotationTotals},
                materials::MaterialsByAge,
            },
            state::reader::TableReader as _,
        },
        laboratory::annotations::pages,
        people::access::{Action, Subject},
    },
    http::{App, compute::runs::handlers::check_object, on_other_thread},
};
use microtome_annotation::{ClassMember, member_of_class, region_of};
use microtome_proto::{
    Code, MaterialId, Problem,
    batch::CreateBatch,
    limits::{BATCH_INPUTS_MAX, BATCH_LEN_MAX},
    run::CreateRun,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// A parameter's value that stands for the annotations of a class.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClassRegion {
    class: String,
    /// Whether each annotation gets a run of its own.
    #[serde(default)]
    each: bool,
    #[serde(skip)]
    pub(crate) parameter: String,
}

impl ClassRegion {
    pub(crate) fn find(form: &Value, parameters: &Value) -> Option<Self> {
        let mut regions =
            parameters.as_object()?.iter().filter(|(name, value)| takes_region(form, name) && value.is_object());
        regions.find_map(|(name, _)| Self::of(name, parameters))
    }

    pub(crate) fn of(name: &str, parameters: &Value) -> Option<Self> {
        Some(Self { parameter: name.to_owned(), ..Self::deserialize(&parameters[name]).ok()? })
    }

    /// The request with some area in the place of the class, so that it can be checked like any other.
    pub(crate) fn example_batch(&self, batch: &CreateBatch) -> Result<CreateBatch, Problem> {
        if batch.together || batch.group_size.is_some() {
            return Err(bad_run("regions of a class need runs with one slide each".to_owned()));
        }
        if self.each && batch.to.as_ref().is_some_and(|to| !to.key.contains("{run}")) {
            return Err(bad_run(
                "the regions of a slide would overwrite each other's files: put {run} into the key".to_owned(),
            ));
        }
        let area = json!({ "type": "Polygon", "coordinates": [[[0, 0], [1, 0], [0, 1], [0, 0]]] });
        let mut example = batch.clone();
        example.parameters = self.replaced_by(area, &batch.parameters);
        Ok(example)
    }

    fn replaced_by(&self, region: Value, parameters: &Value) -> Value {
        let mut parameters = parameters.clone();
        parameters[&self.parameter] = region;
        parameters
    }

    fn not_found(&self) -> Problem {
        bad_run(format!("no area is annotated with the class '{:.60}': check its spelling, or draw one", self.class))
    }

    fn too_many(&self) -> Problem {
        let (class, megabytes) = (&self.class, BATCH_LEN_MAX >> 20);
        bad_run(format!(
            "the class '{class:.60}' has more than {BATCH_INPUTS_MAX} regions or {megabytes} MiB of outlines: analyse fewer at once"
        ))
    }
}

impl App {
    pub(crate) async fn resolve_regions(&self, subject: &Subject, run: &mut CreateRun) -> Result<(), Problem> {
        let form = self.resolve_pipeline(subject, &run.pipeline)?.parameter_schema();
        let Some(slide) = run.inputs.first() else { return Ok(()) };
        if let Some(wanted) = ClassRegion::find(&form, &run.parameters) {
            if wanted.each {
                return Err(bad_run("a run for each annotation is a batch: send it to /v1/batches".to_owned()));
            }
            run.parameters[&wanted.parameter] =
                self.regions_of_class(subject, slide, &wanted).await?.pop().ok_or_else(|| wanted.not_found())?;
        }
        for (name, value) in run.parameters.as_object_mut().into_iter().flatten() {
            let Some(id) = value.as_str().filter(|_| takes_region(&form, name)) else { continue };
            self.require_on(subject, Action::ReadAnnotations, slide)?;
            let record = self.read_state(|view| pages::current(view, slide, id))?;
            let missing = bad_run(format!("{name}: {slide} has no annotation '{id:.60}' with an area"));
            *value = on_other_thread(move || {
                record.and_then(|record| named_region(&record.id, &feature_of(&record)?, None)).ok_or(missing)
            })
            .await?;
        }
        check_object("parameters", &run.parameters)
    }

    /// Gives the batch one run for each region. Of a backlog it only checks that some slide has the class.
    pub(crate) async fn resolve_batch_regions(
        &self,
        subject: &Subject,
        wanted: &ClassRegion,
        batch: &mut NewBatch,
    ) -> Result<(), Problem> {
        for sequence in batch.backlog.iter().flat_map(|backlog| &backlog.sequences) {
            if let Some(slide) = self.read_state(|view| view.get_record::<MaterialsByAge>(sequence))?
                && self.read_state(|view| view.get_record::<AnnotationTotals>(&slide))?.is_some()
                && !self.parameters_of_regions(subject, &slide, wanted, &batch.parameters).await?.is_empty()
            {
                return Ok(());
            }
            tokio::task::consume_budget().await;
        }
        let mut len = 0;
        for slide in std::mem::take(&mut batch.inputs) {
            for parameters in self.parameters_of_regions(subject, &slide, wanted, &batch.parameters).await? {
                len += json!([parameters, batch.options]).to_string().len();
                if len > BATCH_LEN_MAX || batch.inputs.len() == BATCH_INPUTS_MAX {
                    return Err(wanted.too_many());
                }
                batch.inputs.push(slide.clone());
                batch.run_parameters.push(parameters);
            }
        }
        if batch.inputs.is_empty() { Err(wanted.not_found()) } else { Ok(()) }
    }

    /// Returns the parameters of each of a slide's runs.
    pub(crate) async fn parameters_of_regions(
        &self,
        subject: &Subject,
        slide: &MaterialId,
        wanted: &ClassRegion,
        of_batch: &Value,
    ) -> Result<Vec<Value>, Problem> {
        let regions = self.regions_of_class(subject, slide, wanted).await?;
        if regions.len() > BATCH_INPUTS_MAX || regions.len() * of_batch.to_string().len() > BATCH_LEN_MAX {
            return Err(wanted.too_many());
        }
        let all: Vec<_> = regions.into_iter().map(|region| wanted.replaced_by(region, of_batch)).collect();
        all.iter().try_for_each(|parameters| check_object("parameters", parameters))?;
        Ok(all)
    }

    async fn regions_of_class(
        &self,
        subject: &Subject,
        slide: &MaterialId,
        wanted: &ClassRegion,
    ) -> Result<Vec<Value>, Problem> {
        self.require_on(subject, Action::ReadAnnotations, slide)?;
        let mut found = ClassMembers::default();
        let mut after = None;
        loop {
            let page = self.read_state(|view| pages::page_by_id(view, slide, after.take()))?;
            let Some(last) = page.last() else { break };
            after = Some(last.id.clone());
            let class = wanted.class.clone();
            found = on_other_thread(move || Ok(found.with(&page, &class))).await?;
            if found.len > BATCH_LEN_MAX {
                return Err(wanted.too_many());
            }
        }
        let counted = found.outlines.counted();
        let regions: Vec<_> =
            found.regions.into_iter().filter(|(member, _)| *member == counted).map(|(_, region)| region).collect();
        // Nobody wants a run for each tile.
        if regions.is_empty() || (wanted.each && counted == ClassMember::Drawn) {
            return Ok(regions);
        }
        let plane = |region: &Value| ["z", "t"].map(|axis| region["plane"][axis].as_u64().unwrap_or(0));
        if regions.iter().any(|region| plane(region) != plane(&regions[0])) {
            return Err(bad_run(format!(
                "the annotations of {slide} lie in several planes: analyse each annotation by itself"
            )));
        }
        let union = on_other_thread(move || Ok(region_of(&json!({ "geometry": { "geometries": regions } })))).await?;
        let Some(mut region) = union else { return Ok(Vec::new()) };
        region["class"] = json!(wanted.class.trim());
        region[OUTLINES] = json!(found.outlines.digest());
        Ok(vec![with_name(region, &wanted.class)])
    }
}

#[derive(Default)]
struct ClassMembers {
    regions: Vec<(ClassMember, Value)>,
    outlines: Outlines,
    /// That of the regions as JSON.
    len: usize,
}

impl ClassMembers {
    fn with(mut self, records: &[AnnotationRecord], class: &str) -> Self {
        for record in records {
            let Some(feature) = feature_of(record) else { continue };
            let Some(member) = member_of_class(&feature, class) else { continue };
            self.outlines.add(member, &feature);
            let region = match member {
                ClassMember::Drawn => named_region(&record.id, &feature, Some(class)),
                ClassMember::Tile => region_of(&feature),
            };
            if let Some(region) = region {
                self.len += region.to_string().len();
                self.regions.push((member, region));
            }
        }
        self
    }
}

fn takes_region(form: &Value, parameter: &str) -> bool {
    let schema = &form["properties"][parameter];
    schema["format"] == "geojson" && schema["type"] == "object"
}

fn feature_of(record: &AnnotationRecord) -> Option<Value> {
    serde_json::from_str(record.feature.as_ref()?).ok()
}

fn named_region(id: &str, feature: &Value, class: Option<&str>) -> Option<Value> {
    let mut region = region_of(feature)?;
    region["annotation"] = json!(id);
    region[OUTLINES] = json!(Outlines::of(feature).digest());
    if let Some(class) = class {
        region["class"] = json!(class.trim());
    }
    let name = feature["properties"]["name"].as_str().filter(|name| !name.trim().is_empty());
    Some(with_name(region, name.unwrap_or(&format!("{} {id:.8}", class.unwrap_or("Region")))))
}

fn with_name(mut region: Value, name: &str) -> Value {
    region["name"] = json!(format!("{:.NAME_LEN_MAX$}", name.trim()));
    region
}

fn bad_run(detail: String) -> Problem {
    Problem::new(Code::BadRun, detail)
}
