//! The facts that a history has established. People, spaces, cases, files, runs and credentials are indices.

use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

pub const ADMINISTRATOR: usize = 0;
/// Four users and the service account.
pub const ACCOUNTS: RangeInclusive<usize> = 1..=SERVICE;
pub const SERVICE: usize = 5;
/// Has no account, but a token that names [`TOKEN_SPACE`].
pub const VISITOR: usize = 6;
/// The same with the role `uploader`.
pub const SCANNER: usize = 7;
pub const ANONYMOUS: usize = 8;
pub const PEOPLE: [&str; 9] = ["root", "ada", "ben", "cem", "dora", "service", "visitor", "scanner", "anonymous"];

pub const SPACES: usize = 3;
pub const TOKEN_SPACE: usize = 0;
/// Each case has a team of its own, with the same index.
pub const CASES: usize = 2;
pub const CASE_CREATORS: [usize; CASES] = [1, 2];

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SpaceRole {
    Dropper,
    Reader,
    Writer,
    Manager,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TeamRole {
    Member,
    Administrator,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Visibility {
    #[default]
    Private,
    Public,
    Anonymous,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Hide {
    #[default]
    Nothing,
    Label,
    Identifiers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Member {
    User(usize),
    Team(usize),
}

#[derive(Debug, Default)]
pub struct Space {
    pub visibility: Visibility,
    pub members: BTreeMap<Member, SpaceRole>,
    pub hide: Hide,
    pub hide_from: BTreeMap<Member, Hide>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Place {
    Space(usize),
    Case(usize),
    Own(usize),
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Kind {
    Slide,
    Report,
    /// A picture that is not a slide.
    ScannedReport,
    ResultOf(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Stored,
    Uploading,
    Trashed,
    Deleted,
}

#[derive(Debug)]
pub struct File {
    pub kind: Kind,
    pub uploader: usize,
    pub first_place: Place,
    /// Empty unless the file is a result that has not been published.
    pub inputs: Vec<usize>,
    /// For a result, see [`World::place`].
    pub own_place: Place,
    /// For a result, see [`World::state`].
    pub own_state: State,
    pub held: bool,
    pub annotated: bool,
}

impl File {
    pub fn new(kind: Kind, uploader: usize, own_place: Place, own_state: State) -> Self {
        Self {
            kind,
            uploader,
            first_place: own_place,
            inputs: Vec::new(),
            own_place,
            own_state,
            held: false,
            annotated: false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Submission {
    Run,
    Batch,
    Task,
    Queued,
    Paused,
    Schedule,
}

#[derive(Debug)]
pub struct Run {
    pub credential: usize,
    pub inputs: Vec<usize>,
    pub to: Option<usize>,
    pub how: Submission,
    /// Absent until it has ended.
    pub succeeded: Option<bool>,
    /// Whether its submitter lacked a right at some time while it waited.
    pub lacked_rights: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Target {
    Place(Place),
    File(usize),
}

/// What a ticket gives.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    Pixels,
    Label,
    Original,
    Results,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Scope {
    /// A session, a service token, a token without an account, or no token at all.
    Person,
    /// For somebody else.
    Ticket(usize, Right),
    /// For the maker's own viewer, with pixels and label.
    OwnTicket(usize),
    /// From the address of an upload.
    UploadTicket(usize),
    Redirect(usize),
    /// With `true`, it shows annotations.
    Link(Target, Hide, bool),
    /// Of a case. With `true`, the guest may download and annotate.
    Consultation(usize, Hide, bool),
    /// Without a space, the key pair is for all.
    ReadKey(Option<usize>, Hide),
    WriteKey(usize),
}

#[derive(Debug)]
pub struct Credential {
    pub person: usize,
    pub scope: Scope,
    pub made_with: Option<usize>,
    pub revoked: bool,
    pub logged_out: bool,
    /// Its person's account has been disabled since, or an administrator has replaced its password.
    pub shut_out: bool,
}

#[derive(Default)]
pub struct World {
    pub spaces: [Space; SPACES],
    pub teams: [BTreeMap<usize, TeamRole>; CASES],
    /// Disabled or removed accounts.
    pub disabled: BTreeSet<usize>,
    pub removed: BTreeSet<usize>,
    pub enabled_again: BTreeSet<usize>,
    pub files: Vec<File>,
    pub runs: Vec<Run>,
    pub credentials: Vec<Credential>,
}

impl World {
    /// Each person has a credential with their own index. Spaces and cases are empty.
    pub fn initial() -> Self {
        let mut world =
            Self { teams: CASE_CREATORS.map(|creator| [(creator, TeamRole::Member)].into()), ..Self::default() };
        (0..PEOPLE.len()).for_each(|person| world.add_credential(person, Scope::Person, None));
        world
    }

    pub fn add_credential(&mut self, person: usize, scope: Scope, made_with: Option<usize>) {
        self.credentials.push(Credential {
            person,
            scope,
            made_with,
            revoked: false,
            logged_out: false,
            shut_out: false,
        });
    }

    /// The person's newest token.
    pub fn login(&self, person: usize) -> usize {
        self.credentials.iter().rposition(|it| it.person == person && it.scope == Scope::Person).unwrap()
    }

    /// The values that are set for a person or one of their teams.
    pub fn entries<T: Copy>(&self, person: usize, values: &BTreeMap<Member, T>) -> impl Iterator<Item = T> {
        let applies = move |member: Member| match member {
            Member::User(user) => user == person,
            Member::Team(team) => self.teams[team].contains_key(&person),
        };
        values.iter().filter(move |(member, _)| applies(**member)).map(|(_, value)| *value)
    }

    /// The ordinary files from which a result is derived, or else the file itself.
    pub fn sources(&self, file: usize) -> Vec<usize> {
        let inputs = &self.files[file].inputs;
        if inputs.is_empty() { vec![file] } else { inputs.iter().flat_map(|input| self.sources(*input)).collect() }
    }

    pub fn is_derived_from(&self, file: usize, source: usize) -> bool {
        self.files[file].inputs.iter().any(|input| *input == source || self.is_derived_from(*input, source))
    }

    pub fn has_key(&self, file: usize) -> bool {
        self.files[file].inputs.is_empty() && matches!(self.files[file].own_place, Place::Space(_))
    }

    pub fn files_where(&self, condition: impl Fn(usize) -> bool) -> Vec<usize> {
        (0..self.files.len()).filter(|file| condition(*file)).collect()
    }
}
