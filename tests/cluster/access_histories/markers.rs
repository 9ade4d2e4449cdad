//! Unique words in everything that is private, and which of them a credential may receive.

use super::{model::Verdict::Refuse, world::*};
use std::{collections::BTreeSet, fmt};

/// What a marker is in. The value is its letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Part {
    Name = b'n',
    Folder = b'f',
    /// The pixels of the tissue, or the text of a report.
    Content = b'c',
    Label = b'l',
    /// A text among a slide's properties.
    Property = b'p',
    Annotation = b'a',
    /// The name and the value of an attached attribute.
    Attribute = b't',
    /// The value of an attribute that came with the upload.
    Sent = b's',
    CaseName = b'k',
    /// A run's output file.
    Output = b'o',
    OutputKey = b'd',
    /// A run's log and `result`.
    Log = b'g',
}
use Part::*;

const PARTS: [Part; 12] =
    [Attribute, Sent, Name, Folder, Content, Label, Property, Annotation, CaseName, Output, OutputKey, Log];

/// The number is that of the file, case or run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Marker(pub Part, pub usize);

/// Matches a marker in `grep`.
pub const PATTERN: &str = "zmark[a-z][0-9][0-9][0-9]";

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "zmark{}{:03}", self.0 as u8 as char, self.1)
    }
}

pub fn find(text: &str) -> BTreeSet<Marker> {
    let parse = |rest: &str| {
        let rest = rest.strip_prefix("mark")?;
        let part = PARTS.into_iter().find(|part| rest.starts_with(*part as u8 as char))?;
        Some(Marker(part, rest.get(1..4)?.parse().ok()?))
    };
    text.split('z').skip(1).filter_map(parse).collect()
}

impl World {
    /// The marker that shows that the file's content has arrived.
    pub fn content_marker(&self, file: usize) -> Marker {
        if let Kind::ResultOf(run) = self.files[file].kind { Marker(Output, run) } else { Marker(Content, file) }
    }

    pub fn markers_in_bytes(&self, file: usize) -> Vec<Marker> {
        let mut markers = match self.files[file].kind {
            Kind::ResultOf(run) => self.runs[run].inputs.iter().flat_map(|it| self.markers_in_bytes(*it)).collect(),
            Kind::Slide => vec![Marker(Label, file), Marker(Property, file)],
            Kind::Report | Kind::ScannedReport => Vec::new(),
        };
        markers.push(self.content_marker(file));
        markers
    }

    fn markers_in_names(&self, file: usize) -> Vec<Marker> {
        let mut markers = vec![Marker(Name, file), Marker(Folder, file)];
        if let Kind::ResultOf(run) = self.files[file].kind {
            markers.push(Marker(OutputKey, run));
            // A result is named after its first input.
            markers.extend(self.markers_in_names(self.runs[run].inputs[0]).iter().filter(|it| it.0 != Folder));
        }
        markers
    }

    /// For a credential that reads the file.
    pub fn gets_attributes(&self, credential: usize, file: usize) -> bool {
        self.acts_as(credential).is_some_and(|person| {
            person != ANONYMOUS && self.hidden_from(person, self.place(file)) != Hide::Identifiers
        })
    }

    pub fn allowed_markers(&self, credential: usize) -> BTreeSet<Marker> {
        let person = self.acts_as(credential);
        let gets_names = !matches!(self.credentials[credential].scope, Scope::Ticket(_, Right::Results));
        let mut allowed = BTreeSet::new();
        for file in 0..self.files.len() {
            let (verdict, hide) = self.view(credential, file);
            // The audit log keeps the names of deleted files.
            let knows_name = person.is_some_and(|person| person == ADMINISTRATOR || self.sees_upload(person, file));
            let sees_in_trash =
                self.state(file) == State::Trashed && person.is_some_and(|person| self.changes(person, file));
            let knows_name = knows_name || self.finds_former_key(credential, file);
            if knows_name || sees_in_trash || verdict != Refuse && hide != Hide::Identifiers && gets_names {
                allowed.extend(self.markers_in_names(file));
            }
            match hide {
                _ if verdict == Refuse => {}
                Hide::Nothing => allowed.extend(self.markers_in_bytes(file)),
                Hide::Label => allowed.extend([Marker(Content, file), Marker(Property, file)]),
                Hide::Identifiers => allowed.extend([Marker(Content, file)]),
            }
            // The marker is also the attribute's name, which the audit log keeps.
            if person == Some(ADMINISTRATOR)
                || (verdict != Refuse || sees_in_trash) && self.gets_attributes(credential, file)
            {
                allowed.insert(Marker(Attribute, file));
            }
            let is_sender = person.is_some_and(|person| self.sees_upload(person, file));
            let writes_by_s3 = verdict != Refuse && matches!(self.credentials[credential].scope, Scope::WriteKey(_));
            if is_sender || writes_by_s3 || allowed.contains(&Marker(Attribute, file)) {
                allowed.insert(Marker(Sent, file));
            }
            // An annotation's marker is its name, which could be a patient's.
            let hides_texts =
                hide == Hide::Identifiers && matches!(self.credentials[credential].scope, Scope::Link(..));
            let is_in_backup = sees_in_trash && person == Some(ADMINISTRATOR);
            if is_in_backup || self.reads_annotations(credential, file) != Refuse && !hides_texts {
                allowed.insert(Marker(Annotation, file));
            }
        }
        for (index, run) in self.runs.iter().enumerate() {
            if self.shows_run(credential, index) != Refuse {
                allowed.extend([Marker(Log, index), Marker(OutputKey, index)]);
                allowed.extend(run.inputs.iter().flat_map(|input| self.markers_in_bytes(*input)));
                if gets_names {
                    allowed.extend(run.inputs.iter().flat_map(|input| self.markers_in_names(*input)));
                }
            }
            // Submitters get back what they wrote themselves.
            if person.is_some_and(|person| self.has_submitted(person, index)) {
                allowed.insert(Marker(OutputKey, index));
                let named = run.inputs.iter().filter(|_| run.how == Submission::Task);
                allowed.extend(named.flat_map(|input| self.markers_in_names(*input)));
            }
        }
        let Credential { person: creator, scope, .. } = self.credentials[credential];
        let sees_case = |case: &usize| match scope {
            Scope::Consultation(own, Hide::Nothing | Hide::Label, _) => {
                own == *case && self.is_valid(credential) && self.may_grant(creator, scope) != Refuse
            }
            Scope::Link(Target::Place(place), Hide::Nothing | Hide::Label, _) => {
                place == Place::Case(*case) && self.is_valid(credential) && self.may_grant(creator, scope) != Refuse
            }
            _ => person.is_some_and(|person| self.is_reader(person, Place::Case(*case))),
        };
        allowed.extend((0..CASES).filter(sees_case).map(|case| Marker(CaseName, case)));
        allowed
    }
}
