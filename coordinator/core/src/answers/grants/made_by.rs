//! The accounts, service tokens and admission keys that a user has made, and the rights that they have given. These belong
//! to the cluster, and so outlast their maker's access. Only the audit log says who made them.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{Sessions, Teams, Users},
            audit::{Audit, AuditRecord},
        },
        state::reader::{StateReader, TableReader as _},
        wording::time_in_words::time,
    },
    people::{admission::holders::unexpired_keys, owners::subject_name},
};
use microtome_proto::{Timestamp, UserId, grant::Leftover};
use std::collections::{BTreeMap, BTreeSet};

/// An administrator may have made the accounts of a whole hospital.
const NAMES_MAX: usize = 20;

/// Something that lets somebody in.
struct Entrance {
    /// Follows "the".
    title: String,
    /// The command that ends it.
    remedy: String,
    created_at: Timestamp,
    /// The name, if it is the account of a person who is no administrator.
    person: Option<String>,
}

pub(super) fn list(view: &dyn StateReader, user: &UserId, at: Timestamp) -> Result<Vec<Leftover>, StateError> {
    let Some(record) = view.get_record::<Users>(user)? else { return Ok(Vec::new()) };
    let mut unexplained = entrances(view, user, at)?;
    // What is older than the user is not theirs. A key's time has whole seconds.
    let since = record.created_at.minus_millis(999);
    unexplained.retain(|_, entrance| entrance.created_at >= since);
    // The log has a provider's administrator under the provider's name.
    let subject = record.identity.map(|identity| identity.subject);
    let mut all = Vec::new();
    let mut people = Vec::new();
    let mut opened = BTreeSet::new();
    for entry in view.scan_records::<Audit>(&[], None) {
        let (_, entry) = entry?;
        // No older entry is the user's. Times cannot tell that, because reads are entered late.
        if entry.act == "create_user" && entry.object == user.as_str() {
            unexplained.retain(|_, entrance| entrance.created_at >= record.created_at);
            break;
        }
        let is_own = entry.by == user.as_str() || Some(&entry.by) == subject.as_ref();
        if is_own && entry.object != user.as_str() {
            opened.extend(opened_by(view, &entry)?);
        }
        let id = match entry.act.as_str() {
            "create_user" | "create_admission_key" => &entry.object,
            "create_token" => entry.detail.rsplit(", ").next().unwrap_or_default(),
            _ => continue,
        };
        let Some(entrance) = unexplained.remove(id) else { continue };
        if !is_own {
            continue;
        }
        match entrance.person {
            Some(name) => people.push(name),
            None => all.push(entrance.leftover(id, "The user has made")),
        }
    }
    if !people.is_empty() {
        all.push(of_people(user, &people));
    }
    if !opened.is_empty() {
        all.push(of_rights(user, &opened));
    }
    for (id, entrance) in unexplained {
        if entrance.person.is_none() {
            all.push(entrance.leftover(&id, "The recent audit log does not say who has made"));
        }
    }
    Ok(all)
}

/// Names the space, team or account whose readers, members or means of logging in an entry may have changed.
fn opened_by(view: &dyn StateReader, entry: &AuditRecord) -> Result<Option<String>, StateError> {
    let mentions = |words: &[&str]| words.iter().any(|word| entry.detail.contains(word));
    match entry.act.as_str() {
        "describe_space" if mentions(&["visibility", "members", "hide"]) => Ok(Some(format!("space {}", entry.object))),
        "update_user" if mentions(&["password", "e-mail", "administrator true", "disabled false"]) => {
            Ok(Some(format!("account {}", subject_name(view, &entry.object)?)))
        }
        "set_member" => {
            let Ok(id) = entry.object.parse() else { return Ok(None) };
            Ok(view.get_record::<Teams>(&id)?.map(|team| format!("team {}", team.name)))
        }
        _ => Ok(None),
    }
}

fn of_rights(user: &UserId, opened: &BTreeSet<String>) -> Leftover {
    let named: Vec<_> = opened.iter().take(NAMES_MAX).map(String::as_str).collect();
    let mut list = named.join(", ");
    if opened.len() > named.len() {
        list = format!("{list}, and {} more", opened.len() - named.len());
    }
    let text = format!(
        "The user has changed who gets into these, and that stays: {list}. 'microtome cluster audit --user {user}' shows how"
    );
    let mut leftover = Leftover::new(user, text);
    leftover.gives_access = true;
    leftover
}

/// Returns all that work, by id, except the user's own account.
fn entrances(view: &dyn StateReader, user: &UserId, at: Timestamp) -> Result<BTreeMap<String, Entrance>, StateError> {
    let mut all = BTreeMap::new();
    for entry in view.scan_records::<Users>(&[], None) {
        let (id, account) = entry?;
        if id == *user || account.disabled || account.identity.is_some() {
            continue;
        }
        let (kind, person) = match (account.administrator, account.service) {
            (true, true) => ("administrator's service account", None),
            (true, false) => ("administrator's account", None),
            (false, true) => ("service account", None),
            (false, false) => ("account", Some(account.name.clone())),
        };
        let title = format!("{kind} {} ({id})", account.name);
        let remedy = format!("users set {id} --disabled true");
        all.insert(id.to_string(), Entrance { title, remedy, created_at: account.created_at, person });
    }
    for entry in view.scan_records::<Sessions>(&[], None) {
        let (id, session) = entry?;
        if let Some(label) = &session.label
            && at < session.ends_at
            && let Some(account) = view.get_record::<Users>(&session.user)?
        {
            let title = format!("token '{label}' of {} ({id}, until {})", account.name, time(session.ends_at));
            let remedy = format!("account grants --end {id}");
            all.insert(id.to_string(), Entrance { title, remedy, created_at: session.created_at, person: None });
        }
    }
    for key in unexpired_keys(view, at)? {
        let title = format!("admission key {} (until {})", key.id, time(key.expires_at));
        let remedy = format!("nodes keys rm {}", key.id);
        all.insert(key.id, Entrance { title, remedy, created_at: key.created_at, person: None });
    }
    Ok(all)
}

impl Entrance {
    fn leftover(&self, id: &str, beginning: &str) -> Leftover {
        let Self { title, remedy, .. } = self;
        let text = format!("{beginning} the {title}, which still works. 'microtome {remedy}' ends it");
        let mut leftover = Leftover::new(&id, text);
        leftover.gives_access = true;
        leftover
    }
}

fn of_people(user: &UserId, names: &[String]) -> Leftover {
    let newest = &names[..names.len().min(NAMES_MAX)];
    let mut text = format!("The user has made these people's accounts, which still work: {}", newest.join(", "));
    if names.len() > newest.len() {
        let others = names.len() - newest.len();
        text = format!("{text}, and {others} older ones that 'microtome cluster audit --user {user}' shows");
    }
    let mut leftover = Leftover::new(user, text);
    leftover.gives_access = true;
    leftover
}
