//! The rules of a case or a space on how long its files stay.

mod holds;
pub(crate) mod routes;

use crate::{
    core::data::records::spaces::CaseOrSpace,
    http::{App, validate},
};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{CaseId, Problem};

impl App {
    fn place_named(&self, caller: &Caller, case: Option<&CaseId>, space: Option<&str>) -> Result<CaseOrSpace, Problem> {
        match (case, space) {
            (Some(case), None) => Ok(CaseOrSpace::Case(case.clone())),
            (None, Some(space)) => {
                validate::space_name(space)?;
                Ok(CaseOrSpace::Space(self.stored_space(caller, space)?))
            }
            _ => Err(validate::bad_request("give either 'case' or 'space'")),
        }
    }
}
