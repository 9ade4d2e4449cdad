//! Turns a request's credential into a subject, or into the parent of a new grant.

use super::App;
use crate::{
    core::{
        data::{
            records::accounts::{Revoked, Sessions, UserRecord, Users},
            state::reader::TableReader as _,
        },
        people::{
            access::{Scope, Subject},
            owners::owner_of,
        },
    },
    http::access::forbidden,
};
use microtome_incoming_http::auth::{Caller, with_remedy_for_any_holder};
use microtome_proto::{
    Code, Problem, Timestamp, UserId,
    internal::Reader,
    material::Owner,
    token::{Grantor, Parent, Pass, Right, Role},
};

impl App {
    /// Returns whom a request speaks for. Fails if its credential has ended.
    pub(crate) fn subject(&self, caller: &Caller) -> Result<Subject, Problem> {
        match caller.pass() {
            Some(Pass::Node { node, key_hash }) => {
                return Ok(self.read_state(|view| Subject::of_node(view, node, key_hash))??);
            }
            Some(_) => return Err(forbidden("the pass is for a node")),
            None => {}
        }
        let Grantor { owner, anonymous, even_in_trash, generation, mut parent, .. } = caller.grantor();
        if caller.ticket().is_some_and(|ticket| ticket.gives(Right::Upload)) && self.has_merely_expired(&parent)? {
            parent.session = None;
        }
        let scope = match caller.bearer().map(|bearer| (bearer.role, &bearer.ticket)) {
            Some((Role::Server, _)) => return Ok(Subject::administrator()),
            None | Some((Role::Administrator | Role::User | Role::Member, _)) => Scope::Everything,
            Some((Role::Uploader, _)) => Scope::Uploads,
            Some((Role::Ticket, Some(ticket))) => {
                Scope::Ticket { id: ticket.material.clone(), rights: ticket.scope.clone(), even_in_trash }
            }
            Some((Role::Metrics | Role::Ticket, _)) => Scope::Metrics,
        };
        let maker = if anonymous { Subject::anonymous() } else { self.subject_of_grant(owner.as_ref(), &parent)? };
        let depends_on_account = parent.session.is_none() && parent.ends_at.is_none();
        if depends_on_account
            && let Some(account) = self.account_record(&maker)?
            && account.generation != generation.unwrap_or_default()
        {
            let detail = "this token has ended, because its maker's account was disabled or got a new password";
            return Err(Problem::new(Code::TokenRevoked, detail));
        }
        Ok(maker.within(scope))
    }

    /// Whether the parent is a service token that has ended without being revoked. Its uploads go on.
    fn has_merely_expired(&self, parent: &Parent) -> Result<bool, Problem> {
        let Some((account, session)) = parent.account.as_ref().zip(parent.session.as_ref()) else { return Ok(false) };
        self.read_state(|view| {
            let is_service = view.get_record::<Users>(account)?.is_some_and(|account| account.service);
            let lasts = view.get_record::<Sessions>(session)?.is_some_and(|record| Timestamp::now() < record.ends_at);
            Ok(is_service && !lasts && view.get_record::<Revoked>(&session.to_string())?.is_none())
        })
    }

    pub(crate) fn account_record(&self, subject: &Subject) -> Result<Option<UserRecord>, Problem> {
        let Some(user) = subject.user() else { return Ok(None) };
        self.read_state(|view| view.get_record::<Users>(user))
    }

    /// Returns the subject of a user's or member's token that a node has verified.
    pub(crate) fn subject_of_reader(
        &self,
        Reader { role, name, space, session, user }: Reader,
    ) -> Result<Subject, Problem> {
        let account = user.or(name.parse().ok().filter(|_| role == Role::User));
        let owner = match (space.filter(|_| role != Role::User), &account) {
            (None, Some(account)) => owner_of(account),
            (space, _) => Owner { space: space.unwrap_or_default(), name },
        };
        let parent = Parent { account, session, ends_at: Some(Timestamp::now()), ..Parent::default() };
        let scope = if matches!(role, Role::User | Role::Member) { Scope::Everything } else { Scope::Uploads };
        Ok(self.subject_of_grant(Some(&owner), &parent)?.within(scope))
    }

    fn subject_of_grant(&self, owner: Option<&Owner>, parent: &Parent) -> Result<Subject, Problem> {
        let subject = self.read_state(|view| Subject::of_grant(view, owner, parent, Timestamp::now()))?;
        subject.map_err(|refusal| with_remedy_for_any_holder(refusal.into()))
    }

    /// Returns the parent of a grant that the caller makes. A person's grants outlast their login.
    pub(crate) fn parent(&self, caller: &Caller) -> Result<Parent, Problem> {
        let credential = caller.credential();
        let is_person = match &credential.session {
            Some(id) => self
                .read_state(|view| view.get_record::<Sessions>(id))?
                .is_some_and(|session| session.refresh.is_some()),
            None => self.account_of(caller)?.is_some(),
        };
        Ok(if is_person { Parent { session: None, ends_at: None, ..credential } } else { credential })
    }

    /// Returns the maker of a ticket for somebody else. It outlasts a person's login, and ends with their account.
    pub(crate) fn grantor_for_others(&self, caller: &Caller, subject: &Subject) -> Result<Grantor, Problem> {
        let generation = self.account_record(subject)?.map(|account| account.generation);
        Ok(Grantor { parent: self.parent(caller)?, generation, ..caller.grantor() })
    }

    pub(crate) fn account_of(&self, caller: &Caller) -> Result<Option<UserId>, Problem> {
        Ok(self.subject(caller)?.user().cloned())
    }

    /// Returns the id of the caller's account, or else the token's subject.
    pub(crate) fn recorded_name(&self, caller: &Caller) -> Result<String, Problem> {
        Ok(self.account_of(caller)?.map_or_else(|| caller.name().to_owned(), |user| user.to_string()))
    }
}
