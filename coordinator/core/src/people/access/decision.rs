//! The table of `docs/reference/access.md`: one function for each thing, and one arm for each row.

use super::{
    Action::{
        self, Administer, Analyse, Annotate, Change, Delegate, Delete, Manage, Move, Overwrite, Publish, Read,
        ReadAnnotations, ReadAttributes, See, Share, Unarchive, Upload,
    },
    Decision, Refusal, Resource, Scope, Subject, node_work,
    result_sources::{self, Source},
    roles::{self, CaseRole},
    ticket_results,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            batches::BatchRecord,
            materials::{MaterialRecord, Materials, state::FileState},
            pipelines::{PipelineRecord, Pipelines},
            place::Place,
            runs::{Derivation, RunOptions, RunRecord},
            schedules::ScheduleRecord,
            shares::ShareRecord,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::spaces::lookup::space_or_default,
};
use microtome_proto::{
    CaseId, Code, MaterialId, TeamId, account::TeamRole, material::Owner, pipeline::DATABASES, redaction::Redaction,
    share::ShareTarget, space::Visibility, token::Right,
};
use std::collections::BTreeSet;

/// Decides whether a subject may do an action to a resource.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn decide(
    view: &dyn StateReader,
    subject: &Subject,
    action: Action,
    resource: Resource<'_>,
) -> Result<Decision, StateError> {
    if let Scope::Node(node) = &subject.scope {
        let is_own = node_work::includes(view, node, action, resource)?;
        return Ok(allow_if(is_own, format_args!("this is no part of the work that {node} has been given")));
    }
    let rules = Rules { view, subject };
    let decision = match subject.scope.excludes(action, resource) {
        Some(_) if rules.gives_result(action, resource)? => rules.any(action, resource)?,
        // A ticket's holder must not learn which runs exist.
        Some(reason) if matches!((&subject.scope, resource), (Scope::Ticket { .. }, Resource::Run(_))) => {
            missing(reason)
        }
        Some(reason) => Err(Refusal::new(Code::Forbidden, reason)),
        None => rules.any(action, resource)?,
    };
    // A reason would tell anonymous callers what exists.
    Ok(decision.map_err(|refusal| match (subject.is_anonymous(), &subject.scope) {
        (true, Scope::Everything) => Refusal::new(Code::Unauthorized, "the request carries no token"),
        _ => refusal,
    }))
}

type Answer = Result<Decision, StateError>;

const ALLOWED: Decision = Ok(Redaction::Nothing);

fn allow_if(is_allowed: bool, reason: impl std::fmt::Display) -> Decision {
    if is_allowed { ALLOWED } else { Err(Refusal::new(Code::Forbidden, reason.to_string())) }
}

fn missing(reason: impl Into<String>) -> Decision {
    Err(Refusal::new(Code::NotFound, reason))
}

/// Returns the first refusal, or else the strictest policy.
fn all(answers: impl IntoIterator<Item = Answer>) -> Answer {
    let mut policy = Redaction::Nothing;
    for answer in answers {
        match answer? {
            Ok(hide) => policy = policy.max(hide),
            refused => return Ok(refused),
        }
    }
    Ok(Ok(policy))
}

struct Rules<'a> {
    view: &'a dyn StateReader,
    subject: &'a Subject,
}

impl Rules<'_> {
    fn any(&self, action: Action, resource: Resource<'_>) -> Answer {
        let is_administrator = self.subject.is_administrator;
        let is_open = matches!(
            (action, resource),
            (See | Read, Resource::Folder(..) | Resource::Space(_) | Resource::Material(..) | Resource::FilesIn(_))
        );
        match resource {
            _ if self.subject.is_anonymous() && !is_open => Ok(allow_if(false, "this needs a login")),
            _ if action == Administer => {
                Ok(allow_if(is_administrator, "only an administrator of the cluster may do this"))
            }
            Resource::Cluster if action == Manage => Ok(allow_if(
                is_administrator || roles::administers_a_team(self.view, self.subject)?,
                "only team administrators can search for people: create a team first",
            )),
            Resource::Cluster => {
                Ok(allow_if(matches!(action, See | Upload | Delegate), "this needs a space, case or material"))
            }
            Resource::Space(name) | Resource::Folder(name, _) => self.space(action, name),
            Resource::Team(id) => self.team(action, id),
            Resource::Case(id) => self.case(action, id),
            Resource::Material(id, record) => self.material(action, id, record),
            Resource::MissingMaterial(_) => Ok(ALLOWED),
            Resource::FilesIn(place) => self.files_in(action, place),
            Resource::Run(run) => self.run(action, run),
            Resource::Work(inputs, options) => self.work(inputs, options),
            Resource::Batch(BatchRecord { owner, .. }) | Resource::Schedule(ScheduleRecord { owner, .. }) => {
                Ok(if self.is_own(owner.as_ref()) { ALLOWED } else { missing("only its submitter sees it") })
            }
            Resource::Pipeline(pipeline) => self.pipeline(action, pipeline),
            Resource::User(id) => Ok(allow_if(
                is_administrator || self.subject.user() == Some(id),
                "only an administrator of the cluster can access other users",
            )),
            Resource::Share(share) => self.share(share),
        }
    }

    /// Whether a ticket covers this as a result of its material, which its maker must still read.
    fn gives_result(&self, action: Action, resource: Resource<'_>) -> Result<bool, StateError> {
        let Scope::Ticket { id, rights, .. } = &self.subject.scope else { return Ok(false) };
        if !rights.contains(&Right::Results) || !ticket_results::includes(self.view, id, action, resource)? {
            return Ok(false);
        }
        // A published or held result outlasts its input, and the ticket does not.
        let Some(input) = self.view.get_record::<Materials>(id)?.filter(|input| !input.is_deleted()) else {
            return Ok(false);
        };
        Ok(self.material(Read, id, &input)?.is_ok())
    }

    fn is_own(&self, owner: Option<&Owner>) -> bool {
        self.subject.is_administrator || self.subject.owns(owner)
    }

    fn space(&self, action: Action, name: &str) -> Answer {
        let roles = roles::in_space(self.view, self.subject, name)?;
        let is_redacted = roles.is_reader && roles.hidden > self.subject.scope.hides();
        let reads = roles.is_reader && !is_redacted;
        let may = |is_allowed, what: &str| allow_if(is_allowed, format_args!("you may not {what} the space '{name}'"));
        Ok(match action {
            See | Manage if !roles.is_reader && !roles.uploads => {
                missing(format!("there is no space '{name}' that you have access to"))
            }
            See => Ok(roles.hidden),
            Read | Analyse if is_redacted => allow_if(
                false,
                format_args!(
                    "the space '{name}' hides the {} of its slides from you: 'microtome shares add' gives you a link to them",
                    roles.hidden
                ),
            ),
            Read | Analyse => may(reads, "read in"),
            Upload => may(roles.uploads, "send files to"),
            Overwrite => may(reads && roles.writes, "overwrite files in"),
            Delegate => may(roles.is_reader, "read in").and(Ok(roles.link_policy)),
            // Those from whom something is hidden read through links.
            Share => allow_if(roles.manages || is_redacted, "that takes the right to manage the space")
                .and(Ok(roles.link_policy)),
            Manage | Change | Publish => {
                allow_if(roles.manages, format_args!("only a manager of the space '{name}' may do this"))
            }
            ReadAnnotations | ReadAttributes | Annotate | Unarchive | Move | Delete | Administer => {
                may(false, "do this to")
            }
        })
    }

    fn team(&self, action: Action, id: &TeamId) -> Answer {
        Ok(match (roles::in_team(self.view, self.subject, id)?, action) {
            (None, _) => missing(format!("there is no team {id} that you belong to")),
            (Some(_), See | Read | Upload) => ALLOWED,
            (Some(role), _) => {
                allow_if(role == TeamRole::Administrator, format_args!("only the administrators of {id} may do this"))
            }
        })
    }

    fn case(&self, action: Action, id: &CaseId) -> Answer {
        Ok(match (roles::in_case(self.view, self.subject, id)?, action) {
            (CaseRole::Outsider, _) => missing(format!("there is no case {id} in your teams")),
            (_, See | Read | Upload | Annotate | Delegate) => ALLOWED,
            (role, Change | Share) => allow_if(
                role >= CaseRole::Creator,
                "only its creator and the team's administrators can change or share a case",
            ),
            (role, _) => {
                allow_if(role == CaseRole::TeamAdministrator, "only the team's administrators can delete a case")
            }
        })
    }

    /// The place decides. Having uploaded a file counts only for somebody who still belongs there.
    fn files_in(&self, action: Action, place: &Place) -> Answer {
        let is_uploader = self.subject.owns(place.owner.as_ref());
        let mut hidden = Redaction::Nothing;
        let mut is_redacted = false;
        let (reads, uploads, writes, controls, publishes, link_policy);
        match (&place.case, &place.space) {
            (Some(case), _) => {
                let role = roles::in_case(self.view, self.subject, case)?;
                [reads, uploads, writes] = [role >= CaseRole::Member; 3];
                link_policy = Redaction::Nothing;
                controls = role == CaseRole::TeamAdministrator || (is_uploader && reads);
                publishes = controls || role == CaseRole::Creator;
            }
            (None, Some(space)) => {
                let roles = roles::in_space(self.view, self.subject, space)?;
                (uploads, writes, link_policy) = (roles.uploads, roles.writes, roles.link_policy);
                hidden = roles.hidden;
                // Outsiders must not learn the policy of a space.
                is_redacted = roles.is_reader && hidden > self.subject.scope.hides();
                controls = roles.manages || (is_uploader && roles.is_reading_member);
                reads = controls || (roles.is_reader && roles.hidden <= self.subject.scope.hides());
                publishes = roles.manages || (controls && link_policy.is_nothing());
            }
            (None, None) => {
                [reads, uploads, writes, controls, publishes] = [is_uploader; 5];
                link_policy = Redaction::Nothing;
            }
        }
        let (is_allowed, who) = match action {
            Read | ReadAnnotations | Analyse | Unarchive | Delegate if is_redacted => {
                (reads, "readers from whom nothing is hidden, and its space hides labels or identifiers from you")
            }
            See => (reads || (is_uploader && uploads), "those who read its case or space"),
            Read | ReadAnnotations | Analyse | Unarchive | Delegate => (reads, "those who read its case or space"),
            ReadAttributes => {
                (reads && hidden != Redaction::Identifiers, "readers from whom no identifiers are hidden")
            }
            Upload => (is_uploader && uploads, "its uploader, while they may upload to its case or space"),
            Annotate => (controls || (reads && writes), "the members of its case and the writers of its space"),
            Change | Move | Delete | Share => {
                (controls, "those who manage its case or space, and its uploader while a member other than a dropper")
            }
            Publish => (publishes, "those who may give it out, such as a manager of its space"),
            Overwrite | Manage | Administer => (false, "administrators"),
        };
        let policy = if matches!(action, Share | Delegate) { link_policy } else { Redaction::Nothing };
        Ok(allow_if(is_allowed || self.subject.is_administrator, format_args!("it is for {who}")).and(Ok(policy)))
    }

    fn material(&self, action: Action, id: &MaterialId, record: &MaterialRecord) -> Answer {
        let is_there = match record.state.last() {
            FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Gone { .. } => true,
            // The right to delete it is the right to see it in the trash, and to bring it back.
            FileState::Removed(_) => {
                action == Delete && !record.is_deleted_for_good() && self.sees_in_trash(id, record)?
            }
            FileState::Hidden(hidden) => hidden.until.is_none() || self.sees_in_trash(id, record)?,
        };
        if !is_there {
            return Ok(missing(format!("there is no material {id}")));
        }
        if action == Analyse && record.is_trashed() {
            return Ok(allow_if(false, format_args!("{id} is in the trash: restore it first")));
        }
        let decision = self.file(action, id, record)?;
        if decision.is_ok() && record.is_package() && (action == Share || self.subject.is_anonymous()) {
            return Ok(allow_if(false, format_args!("{id} belongs to a pipeline, so it is only for users who log in")));
        }
        Ok(decision
            .or_else(|why| allow_if(false, format_args!("you do not have this permission on {id}: {}", why.reason))))
    }

    fn sees_in_trash(&self, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
        Ok(self.subject.scope.covers_trash() && self.file(Delete, id, record)?.is_ok())
    }

    /// Decides on an upload or a result, regardless of the trash.
    fn file(&self, action: Action, id: &MaterialId, record: &MaterialRecord) -> Answer {
        if self.subject.is_administrator && !matches!(action, Share | Delegate) {
            return Ok(ALLOWED);
        }
        let derivation = result_sources::derivation(self.view, id, record)?;
        let place = Place::of(record);
        if derivation == Derivation::Independent {
            return self.files_in(action, &place);
        }
        let sources = result_sources::of_file(self.view, place.clone(), derivation)?;
        match action {
            See | Read | ReadAnnotations | Analyse | Unarchive => self.sources(Read, &sources),
            Delegate => all([self.sources(Read, &sources), self.sources(Delegate, &sources)]),
            Move | Publish => self.sources(Publish, &sources),
            Share => all([self.sources(Publish, &sources), self.sources(Delegate, &sources)]),
            Upload => Ok(allow_if(false, "a result is written by its run, and cannot be uploaded")),
            ReadAttributes | Annotate | Change | Delete | Overwrite | Manage | Administer => {
                all([self.sources(Read, &sources), self.files_in(action, &place)])
            }
        }
    }

    /// The reason does not say where the other inputs are.
    fn sources(&self, action: Action, sources: &BTreeSet<Source>) -> Answer {
        let decision = all(sources.iter().map(|source| self.source(action, source)))?;
        Ok(decision
            .or_else(|_| allow_if(false, "for a result, that takes the same permission on all inputs of its run")))
    }

    fn source(&self, action: Action, source: &Source) -> Answer {
        match source {
            Source::File(place) => self.files_in(action, place),
            Source::Folder(space) => self.space(action, space),
        }
    }

    fn run(&self, action: Action, run: &RunRecord) -> Answer {
        let is_submitter = self.is_own(run.owner.as_ref());
        if self.subject.is_administrator || (is_submitter && matches!(action, See | Change)) {
            return Ok(ALLOWED);
        }
        let sources = result_sources::of_run(self.view, run)?;
        let mut reads = (is_submitter || !run.inputs.is_empty()) && self.sources(Read, &sources)?.is_ok();
        for id in &run.inputs {
            reads = reads
                && match self.view.get_record::<Materials>(id)?.filter(|input| !input.is_deleted_for_good()) {
                    // Its figures are erased only when the input is deleted for good.
                    Some(input) if input.was_removed() => is_submitter && !run.has_dependent_results(),
                    Some(input) => !input.is_trashed() || self.file(Delete, id, &input)?.is_ok(),
                    None => is_submitter,
                };
        }
        Ok(match action {
            _ if !reads && !is_submitter => missing("it is for those who may read all its inputs"),
            See | Read => allow_if(reads, "you may no longer read all inputs of this run"),
            Change => allow_if(
                self.sources(Change, &sources)?.is_ok(),
                "to pause, resume or cancel a run, you must have submitted it or be allowed to change all its inputs",
            ),
            _ if is_submitter => ALLOWED,
            _ => missing("only its submitter sees it"),
        })
    }

    /// A missing input is left to the run, which reports it.
    fn work(&self, inputs: &[MaterialId], options: &RunOptions) -> Answer {
        let (mut answers, destinations) = (Vec::new(), options.destination_spaces());
        answers.extend(destinations.iter().map(|space| self.space(Overwrite, space)));
        if let Some(folder) = options.input_folder.as_ref().filter(|folder| !folder.space.is_empty()) {
            answers.push(self.space(Analyse, &folder.space));
            answers.push(self.publication("the folder", &Source::Folder(folder.space.clone()), &destinations));
        }
        if let Some(id) = &options.package
            && let Some(pipeline) = self.view.get_record::<Pipelines>(id)?
        {
            answers.push(self.pipeline(Analyse, &pipeline));
            // A user's own program could copy a database into its outputs.
            if pipeline.options.space.is_some() && !(options.databases.is_empty() && options.large_databases.is_empty())
            {
                let reason = format!("the pipeline reads databases, but you may not read the space '{DATABASES}'");
                answers.push(Ok(self.space(Read, DATABASES)?.map_err(|_| Refusal::new(Code::BadRun, reason))));
            }
        }
        all(answers.into_iter().chain(inputs.iter().map(|id| {
            let Some(input) = self.view.get_record::<Materials>(id)?.filter(|input| !input.is_deleted()) else {
                return Ok(ALLOWED);
            };
            let decision = self.material(Analyse, id, &input)?;
            if decision.is_err() || destinations.is_empty() {
                return Ok(decision);
            }
            let sources = result_sources::of_file(
                self.view,
                Place::of(&input),
                result_sources::derivation(self.view, id, &input)?,
            )?;
            all(sources.iter().map(|source| self.publication(id.as_str(), source, &destinations)))
        })))
    }

    fn publication(&self, input: &str, source: &Source, destinations: &BTreeSet<&str>) -> Answer {
        all(destinations.iter().map(|to| {
            let is_allowed = !self.is_wider(source.space(), to)? || self.source(Publish, source)?.is_ok();
            Ok(allow_if(is_allowed, format_args!(
                "publishing to the space '{to}' takes the right to give out {input}: ask a manager of its space or case, \
                 or leave the results with their input"
            )))
        }))
    }

    /// Whether the space `to` can have readers who do not read `from`.
    fn is_wider(&self, from: Option<&str>, to: &str) -> Result<bool, StateError> {
        let Some(from) = from.filter(|from| *from != to) else { return Ok(from.is_none()) };
        let from = space_or_default(self.view, from)?.settings;
        Ok(match from.visibility {
            _ if !from.hide.is_nothing() || !from.hide_from.is_empty() => true,
            Visibility::Anonymous => false,
            Visibility::Public => space_or_default(self.view, to)?.settings.visibility == Visibility::Anonymous,
            Visibility::Private => true,
        })
    }

    fn pipeline(&self, action: Action, pipeline: &PipelineRecord) -> Answer {
        let is_allowed = match (action, &pipeline.options.space) {
            (See | Analyse, Some(space)) => return self.space(Read, space),
            (See | Analyse, None) => true,
            (_, space) => {
                self.subject.is_administrator || (space.is_some() && self.allows(Delete, &pipeline.package)?)
            }
        };
        Ok(allow_if(
            is_allowed,
            "only administrators, and in a space its managers and the installer, can remove a pipeline",
        ))
    }

    fn share(&self, share: &ShareRecord) -> Answer {
        let is_creator = self.is_own(share.owner.as_ref())
            || (share.account.is_some() && share.account.as_ref() == self.subject.user());
        let is_allowed = is_creator
            || match &share.target {
                ShareTarget::AllSpaces => false,
                ShareTarget::Space(name) => self.space(Manage, name)?.is_ok(),
                ShareTarget::Case(id) => self.case(Share, id)?.is_ok(),
                ShareTarget::Material(id) => self.allows(Share, id)?,
            };
        Ok(if is_allowed { ALLOWED } else { missing("it is for its creator, and those who may share its target") })
    }

    fn allows(&self, action: Action, id: &MaterialId) -> Result<bool, StateError> {
        self.view
            .get_record::<Materials>(id)?
            .map_or(Ok(false), |record| Ok(self.material(action, id, &record)?.is_ok()))
    }
}
