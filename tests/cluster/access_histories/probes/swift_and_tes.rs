//! The two APIs that take the usual tokens but are not in the OpenAPI description.

use super::{Form, Probe};
use crate::cluster::access_histories::{
    driver::space_name,
    model::{Verdict::*, allow_if},
    world::*,
};

impl Probe<'_> {
    pub(super) async fn ask_swift(&self, form: Form) {
        self.get("Swift", "/swift/v1?format=json", Allow.promised_if(self.has_login())).await;
        for space in 0..SPACES {
            let (container, keys) = (format!("/swift/v1/{}", space_name(space)), self.keys_for_person(space));
            let list = self.get("Swift", &format!("{container}?format=json"), Either).await;
            let promised = keys.iter().filter(|(_, verdict)| *verdict == Allow && self.has_login());
            self.require("Swift", &list.request, &list.body, promised.map(|(key, _)| key));
            if list.is_success() {
                self.get("Swift", &format!("{container}?delimiter=/"), Allow).await;
            }
            for (key, verdict) in self.sample(form, space, keys) {
                self.get("Swift", &format!("{container}/{key}"), verdict.promised_if(self.has_login())).await;
            }
        }
    }

    pub(super) async fn ask_tes(&self, form: Form) {
        self.get("TES", "/ga4gh/tes/v1/service-info", Either).await;
        let list = self.get("TES", "/ga4gh/tes/v1/tasks?view=FULL", Allow.promised_if(self.has_login())).await;
        for (run, ids) in self.driver.runs.iter().enumerate() {
            let is_task = self.world.runs[run].how == Submission::Task;
            let Some(id) = ids.run.as_ref().filter(|_| is_task || form == Form::Long) else { continue };
            let verdict = allow_if(self.is(|person| self.world.has_submitted(person, run))).promised_if(is_task);
            self.get("TES", &format!("/ga4gh/tes/v1/tasks/{id}?view=FULL"), verdict).await;
            self.require("TES", &list.request, &list.body, (verdict == Allow).then(|| format!("\"{id}\"")));
        }
    }
}
