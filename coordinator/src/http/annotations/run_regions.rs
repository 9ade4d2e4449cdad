//! Lets a run name its region by the id of an annotation.

use super::handlers::compute;
use crate::{
    core::{
        access::{Action, Subject},
        annotations::views,
    },
    http::{App, runs::handlers::check_object},
};
use microtome_annotation::region_of;
use microtome_proto::{Code, Problem, run::CreateRun};

impl App {
    /// The run keeps the area itself, so that a later edit changes neither its result nor its record.
    pub(crate) async fn resolve_regions(&self, subject: &Subject, run: &mut CreateRun) -> Result<(), Problem> {
        let form = self.resolve_pipeline(subject, &run.pipeline)?.parameter_schema();
        for (name, value) in run.parameters.as_object_mut().into_iter().flatten() {
            let schema = &form["properties"][name];
            let takes_region = schema["format"] == "geojson" && schema["type"] == "object";
            let (true, Some(id), Some(slide)) = (takes_region, value.as_str(), run.inputs.first()) else { continue };
            self.require_on(subject, Action::ReadAnnotations, slide)?;
            let text = self.read_state(|view| views::current(view, slide, id))?.and_then(|record| record.feature);
            let missing =
                Problem::new(Code::BadRun, format!("{name}: {slide} has no annotation '{id:.60}' with an area"));
            *value =
                compute(move || text.and_then(|text| region_of(&serde_json::from_str(&text).ok()?)).ok_or(missing))
                    .await?;
        }
        check_object("parameters", &run.parameters)
    }
}
