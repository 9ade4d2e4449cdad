//! The steps of a history: whether the model allows each, and what it changes.

use super::{
    model::{Verdict, allow_if},
    world::*,
};

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Protocol {
    Rest,
    Tus,
    /// With tus, but without the bytes until [`Action::FinishUpload`]. The ticket in its address is a new credential.
    Unfinished,
    PutByKey,
    Swift,
    S3,
    /// The administrator puts it into the folder that is the source of its space.
    Source,
}

#[derive(Debug, Clone)]
pub enum Action {
    Upload(Kind, Place, Protocol),
    FinishUpload(usize),
    Annotate(usize),
    Rename(usize),
    Move(usize, Place),
    Trash(usize),
    Restore(usize),
    Delete(usize),
    Hold(usize, bool),
    SetSpaceRole(usize, Member, Option<SpaceRole>),
    SetTeamRole {
        team: usize,
        user: usize,
        role: Option<TeamRole>,
    },
    SetVisibility(usize, Visibility),
    SetPolicy(usize, Hide),
    HideFrom(usize, Member, Hide),
    Submit {
        inputs: Vec<usize>,
        to: Option<usize>,
        how: Submission,
    },
    /// Lets a run start, and waits for its end. It counts as allowed if the run succeeds.
    Execute(usize),
    LogIn(usize),
    LogOut,
    Grant(Scope),
    RevokeToken(usize),
    Unshare(usize),
    EndGrant(usize),
    Disable(usize),
    Enable(usize),
    ReplacePassword(usize),
    RemoveAccount(usize),
}

#[derive(Debug, Clone)]
pub struct Step {
    pub credential: usize,
    pub action: Action,
}

impl World {
    pub fn verdict(&self, step: &Step) -> Verdict {
        let person = self.credentials[step.credential].person;
        let verdict = match step.action {
            Action::Upload(_, place, protocol) => {
                let is_read_only = matches!(self.credentials[step.credential].scope, Scope::ReadKey(..));
                // Swift and S3 are described for those who also read.
                let needs_reading = matches!(protocol, Protocol::Swift | Protocol::S3);
                allow_if(self.uploads(person, place) && !is_read_only)
                    .promised_if(!needs_reading || self.lists(person, place))
            }
            Action::FinishUpload(file) => allow_if(self.sees_upload(person, file)),
            Action::Annotate(file) => allow_if(self.annotates(person, file)),
            Action::Rename(file) | Action::Restore(file) => allow_if(self.changes(person, file)),
            Action::Trash(file) | Action::Delete(file) => {
                allow_if(self.changes(person, file) && !self.files[file].held)
            }
            Action::Move(file, to) => self.gives_out(person, file).and(self.uploads(person, to)),
            Action::SetSpaceRole(space, ..) | Action::HideFrom(space, ..) => {
                allow_if(self.manages(person, Place::Space(space)))
            }
            Action::SetTeamRole { team, user, role } => {
                allow_if(self.manages(person, Place::Case(team)) || user == person && role.is_none())
            }
            Action::Submit { ref inputs, to, .. } => self.may_run(step.credential, inputs, to),
            Action::Execute(run) => {
                let run = &self.runs[run];
                self.may_run(run.credential, &run.inputs, run.to).promised_if(!run.lacked_rights)
            }
            Action::LogIn(_) | Action::LogOut => Verdict::Allow,
            Action::Grant(scope @ Scope::WriteKey(space)) => {
                let place = Place::Space(space);
                self.may_grant(person, scope).promised_if(self.writes(person, place) && self.lists(person, place))
            }
            // A reader under a policy gets no annotations, and so cannot pass them on.
            Action::Grant(Scope::Link(Target::Place(place), _, true)) if !self.lists(person, place) => Verdict::Refuse,
            Action::Grant(scope @ (Scope::Link(..) | Scope::Consultation(..))) => {
                let shown = (0..self.files.len()).map(|file| self.view_through(person, scope, file).0);
                self.may_grant(person, scope).min(shown.max().unwrap_or(Verdict::Refuse))
            }
            Action::Grant(scope) => self.may_grant(person, scope),
            Action::Unshare(share) | Action::EndGrant(share) => self.controls_share(person, share),
            Action::Hold(..)
            | Action::SetVisibility(..)
            | Action::SetPolicy(..)
            | Action::RevokeToken(_)
            | Action::Disable(_)
            | Action::Enable(_)
            | Action::ReplacePassword(_)
            | Action::RemoveAccount(_) => allow_if(person == ADMINISTRATOR),
        };
        verdict.and(self.is_valid(step.credential))
    }

    /// Follows what the cluster did, even against the verdict, so that one fault does not make later steps fail.
    pub fn record(&mut self, step: &Step, succeeded: bool) {
        if let Action::Execute(run) = step.action {
            self.runs[run].succeeded = Some(succeeded);
        }
        if succeeded {
            self.apply(step);
        }
        for index in 0..self.runs.len() {
            self.skip_deleted_inputs(index);
            let run = &self.runs[index];
            if run.succeeded.is_none() && self.may_run(run.credential, &run.inputs, run.to) != Verdict::Allow {
                self.runs[index].lacked_rights = true;
            }
        }
    }

    /// Only a schedule does so.
    fn skip_deleted_inputs(&mut self, run: usize) {
        let Run { inputs, how: Submission::Schedule, succeeded: None, .. } = &self.runs[run] else { return };
        let left: Vec<_> = inputs.iter().copied().filter(|input| self.state(*input) < State::Trashed).collect();
        if !left.is_empty() {
            self.runs[run].inputs = left;
        }
    }

    fn apply(&mut self, step: &Step) {
        let (credential, person) = (step.credential, self.credentials[step.credential].person);
        match step.action.clone() {
            Action::Upload(kind, place, protocol) => {
                let state = if protocol == Protocol::Unfinished { State::Uploading } else { State::Stored };
                self.files.push(File::new(kind, person, place, state));
                if protocol == Protocol::Unfinished {
                    self.add_credential(person, Scope::UploadTicket(self.files.len() - 1), Some(credential));
                }
            }
            Action::FinishUpload(file) | Action::Restore(file) => self.files[file].own_state = State::Stored,
            Action::Annotate(file) => self.files[file].annotated = true,
            Action::Rename(_) => {}
            Action::Move(file, to) => {
                self.keep_policies_of_links(file);
                self.files[file].own_place = to;
                self.files[file].inputs.clear();
            }
            Action::Trash(file) => self.files[file].own_state = State::Trashed,
            Action::Delete(file) => self.files[file].own_state = State::Deleted,
            Action::Hold(file, held) => self.files[file].held = held,
            Action::SetSpaceRole(space, member, Some(role)) => _ = self.spaces[space].members.insert(member, role),
            Action::SetSpaceRole(space, member, None) => _ = self.spaces[space].members.remove(&member),
            Action::SetTeamRole { team, user, role: Some(role) } => _ = self.teams[team].insert(user, role),
            Action::SetTeamRole { team, user, role: None } => _ = self.teams[team].remove(&user),
            Action::SetVisibility(space, visibility) => self.spaces[space].visibility = visibility,
            Action::SetPolicy(space, hide) => self.spaces[space].hide = hide,
            Action::HideFrom(space, member, Hide::Nothing) => _ = self.spaces[space].hide_from.remove(&member),
            Action::HideFrom(space, member, hide) => _ = self.spaces[space].hide_from.insert(member, hide),
            Action::Submit { inputs, to, how } => {
                self.runs.push(Run { credential, inputs, to, how, succeeded: None, lacked_rights: false });
            }
            Action::Execute(index) => {
                let run = &self.runs[index];
                let place = run.to.map_or(self.place(run.inputs[0]), Place::Space);
                let inputs = if run.to.is_some() { Vec::new() } else { run.inputs.clone() };
                let submitter = self.credentials[run.credential].person;
                self.files.push(File { inputs, ..File::new(Kind::ResultOf(index), submitter, place, State::Stored) });
            }
            Action::LogIn(person) => self.add_credential(person, Scope::Person, None),
            Action::LogOut => self.credentials[credential].logged_out = true,

            Action::Grant(scope) => self.add_credential(person, self.with_policy(person, scope), Some(credential)),
            Action::RevokeToken(it) | Action::Unshare(it) | Action::EndGrant(it) => self.credentials[it].revoked = true,
            Action::Disable(user) => {
                self.disabled.insert(user);
                self.shut_out(user);
            }
            Action::Enable(user) => {
                self.disabled.remove(&user);
                self.enabled_again.insert(user);
            }
            Action::ReplacePassword(user) => self.shut_out(user),
            Action::RemoveAccount(user) => {
                self.disabled.insert(user);
                self.removed.insert(user);
            }
        }
    }

    fn shut_out(&mut self, user: usize) {
        for credential in self.credentials.iter_mut().filter(|credential| credential.person == user) {
            credential.shut_out = true;
        }
    }
}

impl World {
    /// A share keeps the policy that is in force when it is made.
    fn with_policy(&self, person: usize, scope: Scope) -> Scope {
        let in_force = |asked: Hide, place: Place| asked.max(self.policy(place)).max(self.hidden_from(person, place));
        match scope {
            Scope::Link(target @ Target::File(file), asked, annotations) => {
                Scope::Link(target, in_force(asked, self.place(file)), annotations)
            }
            Scope::Link(target @ Target::Place(place), asked, annotations) => {
                Scope::Link(target, in_force(asked, place), annotations)
            }
            Scope::ReadKey(Some(space), asked) => Scope::ReadKey(Some(space), in_force(asked, Place::Space(space))),
            _ => scope,
        }
    }

    fn keep_policies_of_links(&mut self, moved: usize) {
        let place = self.place(moved);
        for link in 0..self.credentials.len() {
            if let Scope::Link(target @ Target::File(file), asked, annotations) = self.credentials[link].scope
                && (file == moved || self.sources(file)[0] == moved)
            {
                let hidden = self.hidden_from(self.credentials[link].person, place);
                self.credentials[link].scope =
                    Scope::Link(target, asked.max(self.policy(place)).max(hidden), annotations);
            }
        }
    }
}
