//! The reference model: docs/reference/access.md and the pages that it links to, as functions. It shares nothing with
//! the servers.
//! Change it when the manual changes, never to match what a server does.

use super::world::{SpaceRole::*, *};
use Verdict::*;

/// Ordered so that `min` means "and", and `max` means "or".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Refuse,
    /// The manual promises neither.
    Either,
    Allow,
}

pub fn allow_if(condition: bool) -> Verdict {
    if condition { Allow } else { Refuse }
}

impl Verdict {
    pub fn and(self, condition: bool) -> Self {
        self.min(allow_if(condition))
    }

    /// Unless the condition holds, a refusal is right too.
    pub fn promised_if(self, condition: bool) -> Self {
        if condition { self } else { self.min(Either) }
    }
}

fn all(files: &[usize], verdict: impl Fn(usize) -> Verdict) -> Verdict {
    files.iter().map(|file| verdict(*file)).min().unwrap_or(Allow)
}

/// Places.
impl World {
    fn has_role(&self, person: usize, space: usize, roles: &[SpaceRole]) -> bool {
        match person {
            ADMINISTRATOR => true,
            VISITOR => space == TOKEN_SPACE && roles.contains(&Writer),
            SCANNER => space == TOKEN_SPACE && roles.contains(&Dropper),
            _ => self.entries(person, &self.spaces[space].members).any(|role| roles.contains(&role)),
        }
    }

    fn visibility(&self, place: Place) -> Visibility {
        if let Place::Space(space) = place { self.spaces[space].visibility } else { Visibility::Private }
    }

    pub fn manages(&self, person: usize, place: Place) -> bool {
        match place {
            _ if person == ADMINISTRATOR => true,
            Place::Space(space) => self.has_role(person, space, &[Manager]),
            Place::Case(case) => self.teams[case].get(&person) == Some(&TeamRole::Administrator),
            Place::Own(owner) => owner == person,
        }
    }

    pub fn writes(&self, person: usize, place: Place) -> bool {
        match place {
            Place::Space(space) => {
                let adds_up = self.has_role(person, space, &[Dropper]) && self.has_role(person, space, &[Reader]);
                adds_up || self.has_role(person, space, &[Writer, Manager])
            }
            Place::Case(case) if self.teams[case].contains_key(&person) => true,
            _ => self.manages(person, place),
        }
    }

    pub fn uploads(&self, person: usize, place: Place) -> bool {
        self.writes(person, place) || matches!(place, Place::Space(space) if self.has_role(person, space, &[Dropper]))
    }

    pub fn is_reader(&self, person: usize, place: Place) -> bool {
        match (self.visibility(place), place) {
            _ if person == SCANNER => false,
            (Visibility::Anonymous, _) => true,
            (Visibility::Public, _) => person != ANONYMOUS,
            (_, Place::Space(space)) => self.has_role(person, space, &[Reader, Writer, Manager]),
            _ => self.writes(person, place),
        }
    }

    pub fn policy(&self, place: Place) -> Hide {
        if let Place::Space(space) = place { self.spaces[space].hide } else { Hide::Nothing }
    }

    pub fn hidden_from(&self, person: usize, place: Place) -> Hide {
        match place {
            Place::Space(space) if !self.manages(person, place) => {
                let general = if self.writes(person, place) { Hide::Nothing } else { self.policy(place) };
                self.entries(person, &self.spaces[space].hide_from).fold(general, Hide::max)
            }
            _ => Hide::Nothing,
        }
    }

    pub fn lists(&self, person: usize, place: Place) -> bool {
        self.is_reader(person, place) && self.hidden_from(person, place) == Hide::Nothing
    }

    fn is_creator(&self, person: usize, place: Place) -> bool {
        matches!(place, Place::Case(case) if CASE_CREATORS[case] == person) && self.is_reader(person, place)
    }
}

/// Files and runs.
impl World {
    pub fn place(&self, file: usize) -> Place {
        self.files[self.sources(file)[0]].own_place
    }

    pub fn state(&self, file: usize) -> State {
        let File { inputs, own_state, held, .. } = &self.files[file];
        inputs.iter().filter(|_| !held).map(|input| self.state(*input)).fold(*own_state, State::max)
    }

    fn is_uploader(&self, person: usize, source: usize) -> bool {
        let place = self.place(source);
        let is_member =
            self.writes(person, place) || matches!(place, Place::Space(it) if self.has_role(person, it, &[Reader]));
        self.files[source].uploader == person && is_member && self.is_reader(person, place)
    }

    fn reads_sources(&self, person: usize, file: usize) -> bool {
        self.sources(file).iter().all(|it| self.lists(person, self.place(*it)) || self.is_uploader(person, *it))
    }

    /// Rename, trash, restore and delete.
    pub fn changes(&self, person: usize, file: usize) -> bool {
        let place = self.place(file);
        self.reads_sources(person, file)
            && (self.manages(person, place) || self.is_uploader(person, self.sources(file)[0]))
    }

    pub fn annotates(&self, person: usize, file: usize) -> bool {
        self.changes(person, file) || self.reads_sources(person, file) && self.writes(person, self.place(file))
    }

    pub fn reads(&self, person: usize, file: usize) -> Verdict {
        match self.state(file) {
            State::Stored => allow_if(self.reads_sources(person, file)),
            State::Uploading => Either.and(self.reads_sources(person, file)),
            State::Trashed | State::Deleted => Refuse,
        }
    }

    /// `to` is the destination of a run.
    pub fn publishes(&self, person: usize, file: usize, to: Option<Place>) -> Verdict {
        let publishes_source = |source| {
            let place = self.place(source);
            let is_no_wider = to.is_some_and(|to| match self.visibility(place) {
                Visibility::Private => false,
                Visibility::Public => self.visibility(to) != Visibility::Anonymous,
                Visibility::Anonymous => true,
            });
            let hides = matches!(place, Place::Space(space) if !self.spaces[space].hide_from.is_empty())
                || self.policy(place) != Hide::Nothing;
            let has_right = self.changes(person, source) || self.is_creator(person, place);
            allow_if(Some(place) == to || self.manages(person, place) || !hides && (has_right || is_no_wider))
        };
        all(&self.sources(file), publishes_source).and(self.reads_sources(person, file))
    }

    /// Move and share.
    pub fn gives_out(&self, person: usize, file: usize) -> Verdict {
        if self.files[file].inputs.is_empty() {
            allow_if(self.changes(person, file))
        } else {
            self.publishes(person, file, None)
        }
    }

    pub fn may_run(&self, credential: usize, inputs: &[usize], to: Option<usize>) -> Verdict {
        let (person, to) = (self.credentials[credential].person, to.map(Place::Space));
        let reads = all(inputs, |input| self.reads(person, input).and(self.state(input) == State::Stored));
        let publishes = |to| all(inputs, |it| self.publishes(person, it, Some(to))).and(self.writes(person, to));
        reads.min(to.map_or(Allow, publishes)).and(person != ANONYMOUS && self.carries_grants(credential))
    }

    pub fn reads_run(&self, person: usize, run: usize) -> Verdict {
        let reads = |input| match self.state(input) {
            // The provenance outlasts the inputs.
            State::Trashed | State::Deleted => Either.and(self.reads_sources(person, input)),
            _ => self.reads(person, input),
        };
        all(&self.runs[run].inputs, reads).and(person != ANONYMOUS)
    }

    pub fn has_submitted(&self, person: usize, run: usize) -> bool {
        person == ADMINISTRATOR || self.credentials[self.runs[run].credential].person == person
    }
}

/// Credentials.
impl World {
    /// Logging out does not end what a session has made.
    fn carries_grants(&self, credential: usize) -> bool {
        !self.credentials[credential].revoked && !self.disabled.contains(&self.credentials[credential].person)
    }

    pub fn is_valid(&self, credential: usize) -> bool {
        let Credential { scope, made_with, logged_out, shut_out, .. } = self.credentials[credential];
        let parent_lasts = made_with.is_none_or(|parent| match scope {
            Scope::Redirect(_) | Scope::OwnTicket(_) | Scope::UploadTicket(_) => self.is_valid(parent),
            _ => self.carries_grants(parent),
        });
        parent_lasts && !logged_out && !shut_out && self.carries_grants(credential)
    }

    /// The person, if the credential has all of their rights.
    pub fn acts_as(&self, credential: usize) -> Option<usize> {
        let Credential { person, scope, .. } = self.credentials[credential];
        (scope == Scope::Person && self.is_valid(credential)).then_some(person)
    }

    pub fn may_grant(&self, person: usize, scope: Scope) -> Verdict {
        match scope {
            Scope::Redirect(file) => self.reads(person, file),
            _ if person == ANONYMOUS || person == SCANNER => Refuse,
            Scope::Person | Scope::ReadKey(None, _) => Allow,
            Scope::Consultation(case, ..) => allow_if(self.is_reader(person, Place::Case(case))),
            Scope::Ticket(file, _) if person != SERVICE => self.reads(person, file).min(self.gives_out(person, file)),
            Scope::Ticket(file, _) | Scope::OwnTicket(file) => self.reads(person, file),
            Scope::UploadTicket(_) => Refuse,
            Scope::Link(Target::File(file), ..) => self.gives_out(person, file),
            Scope::Link(Target::Place(place), ..) => {
                let needs_link = self.is_reader(person, place) && !self.lists(person, place);
                allow_if(self.manages(person, place) || self.is_creator(person, place) || needs_link)
            }
            Scope::ReadKey(Some(space), _) | Scope::WriteKey(space) => {
                allow_if(self.is_reader(person, Place::Space(space)))
            }
        }
    }

    /// See and end a link or key pair.
    pub fn controls_share(&self, person: usize, share: usize) -> Verdict {
        match self.credentials[share].scope {
            _ if person == ADMINISTRATOR || person == self.credentials[share].person => Allow,
            Scope::Consultation(case, ..) => {
                allow_if(self.manages(person, Place::Case(case)) || self.is_creator(person, Place::Case(case)))
            }
            Scope::Link(Target::File(file), ..) => self.gives_out(person, file),
            Scope::Link(Target::Place(place), ..) => {
                allow_if(self.manages(person, place) || self.is_creator(person, place))
            }
            Scope::ReadKey(Some(space), _) | Scope::WriteKey(space) => {
                allow_if(self.manages(person, Place::Space(space)))
            }
            _ => Refuse,
        }
    }

    /// Whether a credential reads a file, and what it must not see of it.
    pub fn view(&self, credential: usize, file: usize) -> (Verdict, Hide) {
        let Credential { person, scope, .. } = self.credentials[credential];
        let (verdict, hide) = self.view_through(person, scope, file);
        (verdict.and(self.is_valid(credential)), hide)
    }

    /// The same for any valid credential of a person that has this scope.
    pub fn view_through(&self, person: usize, scope: Scope, file: usize) -> (Verdict, Hide) {
        let (place, is_stored) = (self.place(file), self.state(file) == State::Stored);
        let hide = match scope {
            Scope::Link(_, hide, _) | Scope::Consultation(_, hide, _) | Scope::ReadKey(_, hide) => {
                hide.max(self.policy(place)).max(self.hidden_from(person, place))
            }
            Scope::WriteKey(_) => self.hidden_from(person, place),
            Scope::Ticket(_, Right::Pixels) => Hide::Identifiers,
            _ => Hide::Nothing,
        };
        let shared = match hide {
            Hide::Nothing => self.reads(person, file),
            _ => allow_if(self.files[file].kind == Kind::Slide && self.is_reader(person, place)),
        };
        // Results without a key are not part of a shared place. One that was moved to a case is also an ordinary file.
        let is_listed = !matches!(self.files[file].kind, Kind::ResultOf(_))
            || self.has_key(file)
            || matches!(scope, Scope::Link(Target::File(_), ..));
        let shared = shared.and(is_stored && (is_listed || self.files[file].inputs.is_empty())).promised_if(is_listed);
        let verdict = match scope {
            Scope::Person => self.reads(person, file),
            Scope::Redirect(own) => self.reads(person, file).and(own == file),
            Scope::Ticket(own, Right::Results) => match self.files[file].kind {
                Kind::ResultOf(run) if is_stored => {
                    let is_in_place = !self.files[file].inputs.is_empty();
                    self.passes_on_run(person, own, run).min(self.reads(person, file)).promised_if(is_in_place)
                }
                _ => Refuse,
            },
            Scope::Ticket(_, Right::Pixels) if self.files[file].kind != Kind::Slide => Refuse,
            Scope::Ticket(own, _) | Scope::OwnTicket(own) => self.reads(person, file).and(own == file && is_stored),
            Scope::UploadTicket(_) => Refuse,
            Scope::Link(Target::File(own), ..) => shared.and(own == file).min(self.may_grant(person, scope)),
            Scope::Link(Target::Place(own), ..) => shared.and(own == place).min(self.may_grant(person, scope)),
            Scope::Consultation(own, ..) => {
                let kind = self.files[file].kind;
                let shown =
                    shared.and(matches!(kind, Kind::Slide | Kind::ScannedReport)).promised_if(kind == Kind::Slide);
                shown.and(place == Place::Case(own)).min(self.may_grant(person, scope))
            }
            Scope::ReadKey(None, _) => shared.and(matches!(place, Place::Space(_))),
            Scope::ReadKey(Some(own), _) | Scope::WriteKey(own) => shared.and(place == Place::Space(own)),
        };
        (verdict, hide)
    }

    /// Whether a person's ticket for the results of `file` gives this run.
    fn passes_on_run(&self, person: usize, file: usize, run: usize) -> Verdict {
        self.reads(person, file).and(self.state(file) == State::Stored && self.runs[run].inputs == [file])
    }

    /// Whether a credential reads a run, as a person or as a ticket.
    pub fn shows_run(&self, credential: usize, run: usize) -> Verdict {
        let Credential { person, scope, .. } = self.credentials[credential];
        let verdict = match scope {
            Scope::Person => self.reads_run(person, run),
            Scope::Ticket(own, Right::Results) => self.passes_on_run(person, own, run),
            _ => Refuse,
        };
        verdict.and(self.is_valid(credential))
    }

    pub fn reads_annotations(&self, credential: usize, file: usize) -> Verdict {
        let Credential { person, scope, .. } = self.credentials[credential];
        let covers = matches!(
            scope,
            Scope::Person
                | Scope::Ticket(_, Right::Label)
                | Scope::OwnTicket(_)
                | Scope::Redirect(_)
                | Scope::Link(.., true)
                | Scope::Consultation(.., true)
        );
        self.view(credential, file).0.and(covers && person != ANONYMOUS)
    }

    /// docs/reference/arrivals.md: a sender's key pair still finds the key that their file has left.
    pub fn finds_former_key(&self, credential: usize, file: usize) -> bool {
        let Credential { person, scope: Scope::WriteKey(space), .. } = self.credentials[credential] else {
            return false;
        };
        let File { uploader, first_place, .. } = self.files[file];
        let has_left = first_place == Place::Space(space) && self.place(file) != first_place;
        has_left && uploader == person && self.is_valid(credential)
    }

    /// A dropper sees the state of their uploads.
    pub fn sees_upload(&self, person: usize, file: usize) -> bool {
        let File { uploader, inputs, own_place, .. } = &self.files[file];
        *uploader == person && inputs.is_empty() && self.uploads(person, *own_place)
    }
}
