//! The versions of the records that people edit, so that a change can depend on what its sender has seen.
//!
//! A version is a digest of the editable fields. Nothing is stored for it, and the cluster's own notes do not change it.
//! The state machine compares it in the log entry of the change.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            edited::Edited,
        },
        encoding::stored_records::StateError,
        records::{
            accounts::{Teams, Users},
            cases::Cases,
            intake::IntakeRules,
            materials::Materials,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::spaces::lookup::space_or_default,
};
use microtome_proto::Code;
use serde_json::json;

impl Edited {
    pub fn version(&self, view: &dyn StateReader) -> Result<String, StateError> {
        let fields = match self {
            Self::Space(name) => json!(space_or_default(view, name)?),
            Self::Case(id) => json!(view.get_record::<Cases>(id)?.map(|case| {
                let periods = [case.expires_in_s, case.idle_expires_in_s];
                json!([
                    case.name,
                    case.description,
                    periods,
                    case.state,
                    case.assignee,
                    case.priority,
                    case.expected_slides
                ])
            })),
            Self::Team(id) => json!(view.get_record::<Teams>(id)?.map(|team| (team.name, team.members))),
            Self::IntakeRule(team) => json!(view.get_record::<IntakeRules>(team)?),
            Self::User(id) => json!(
                view.get_record::<Users>(id)?
                    .map(|user| { (user.name, user.display_name, user.email, user.administrator, user.disabled) })
            ),
            // A digest of its name would let a reader from whom that is hidden test guesses.
            Self::Material(id) => {
                json!(view.get_record::<Materials>(id)?.map(|file| (file.description_version, file.spec.terms.case)))
            }
        };
        Ok(format!("{:.16}", blake3::hash(fields.to_string().as_bytes()).to_hex().as_str()))
    }

    /// Returns the refusal of a change whose sender has seen none of these versions.
    pub fn clash(&self, view: &dyn StateReader, seen: &[String]) -> Result<Option<&'static str>, StateError> {
        let is_current = seen.contains(&self.version(view)?);
        Ok((!is_current).then_some("somebody has changed it since you read it: read it again, and repeat your change"))
    }

    pub(crate) fn require_version(&self, view: &dyn StateReader, seen: &[String]) -> Result<(), ApplyError> {
        match self.clash(view, seen)? {
            Some(reason) => reject(Code::PreconditionFailed, reason.to_owned()),
            None => Ok(()),
        }
    }
}
