//! API representations of users, teams and cases.

use crate::{
    answers::{holds, scopes::page_of_merged},
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            accounts::{
                SessionRecord, Sessions, SessionsOfUser, TeamRecord, Teams, TeamsOfUser, UserRecord, Users, UsersByName,
            },
            cases::{CaseRecord, Cases, CasesOfTeam},
            cluster::Meta,
            spaces::CaseOrSpace,
        },
        state::{
            pagination::{PresentError, after, filtered_page, page, page_within},
            reader::TableReader as _,
        },
    },
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    CaseId, LastingId, SessionId, TeamId, UserId,
    account::{Case, Membership, Session, Team, TeamMember, User},
    page::{Page, PageQuery},
};

impl ClusterSnapshot<'_> {
    /// Returns a user.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn user(&self, id: &UserId) -> Result<Option<User>, StateError> {
        Ok(self.view.get_record::<Users>(id)?.map(|record| present_user(id.clone(), record)))
    }

    /// Looks up a user by id or name.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn user_named(&self, text: &str) -> Result<Option<UserId>, StateError> {
        match text.parse::<UserId>() {
            Ok(id) => Ok(self.view.get_record::<Users>(&id)?.map(|_| id)),
            Err(_) => self.view.get_record::<UsersByName>(&text.to_lowercase()),
        }
    }

    /// Lists users, oldest first.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn users(&self, query: &PageQuery) -> Result<Page<User>, PresentError> {
        let (entries, next_cursor) = page::<Users>(self.view, query)?;
        let items = entries.into_iter().map(|(id, record)| present_user(id, record)).collect();
        Ok(Page { items, next_cursor })
    }

    /// Lists a user's active sessions.
    ///
    /// # Errors
    /// See [`Self::users`].
    pub fn sessions(&self, user: &UserId, query: &PageQuery) -> Result<Page<Session>, PresentError> {
        let (entries, next_cursor) =
            page_within::<SessionsOfUser>(self.view, &key_encoding::numbered(user.as_str()), query)?;
        let mut items = Vec::with_capacity(entries.len());
        for ((_, id), ()) in entries {
            items.extend(self.session(&id)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Returns an active session.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn session(&self, id: &SessionId) -> Result<Option<Session>, StateError> {
        let convert =
            |SessionRecord { label, created_at, ends_at, .. }| Session { id: id.clone(), label, created_at, ends_at };
        Ok(self.view.get_record::<Sessions>(id)?.map(convert))
    }

    /// Returns a team.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn team(&self, id: &TeamId) -> Result<Option<Team>, StateError> {
        self.view.get_record::<Teams>(id)?.map(|record| self.present_team(id.clone(), record)).transpose()
    }

    /// Lists the caller's teams, oldest first. Cluster administrators see all.
    ///
    /// # Errors
    /// See [`Self::users`].
    pub fn teams(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Team>, PresentError> {
        let is_admin = caller.sees_everything();
        let (ids, next_cursor) = match caller.user() {
            Some(user) if !is_admin => {
                let prefix = key_encoding::numbered(user.as_str());
                let (entries, next) = page_within::<TeamsOfUser>(self.view, &prefix, query)?;
                (entries.into_iter().map(|((_, team), _)| team).collect::<Vec<_>>(), next)
            }
            _ if is_admin => {
                let (entries, next) = page::<Teams>(self.view, query)?;
                (entries.into_iter().map(|(id, _)| id).collect(), next)
            }
            _ => (Vec::new(), None),
        };
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(self.team(&id)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Returns a user's team memberships.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn memberships(&self, user: &UserId) -> Result<Vec<Membership>, StateError> {
        let mut teams = Vec::new();
        for entry in self.view.scan_records::<TeamsOfUser>(&key_encoding::numbered(user.as_str()), None) {
            let ((_, team), role) = entry?;
            let name = self.view.get_record::<Teams>(&team)?.map(|record| record.name).unwrap_or_default();
            teams.push(Membership { team, name, role });
        }
        Ok(teams)
    }

    /// Returns a case unless it is deleted.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn case(&self, id: &CaseId) -> Result<Option<Case>, StateError> {
        let record = self.view.get_record::<Cases>(id)?.filter(|record| record.deleted_at.is_none());
        let cluster = self.cluster_id()?;
        let Some(record) = record else { return Ok(None) };
        let mut case = present_case(&cluster, id.clone(), record);
        case.hold = holds::summary(self.view, &CaseOrSpace::Case(id.clone()))?;
        Ok(Some(case))
    }

    /// Lists a team's cases, oldest first.
    ///
    /// # Errors
    /// See [`Self::users`].
    pub fn cases_of_team(&self, team: &TeamId, query: &PageQuery) -> Result<Page<Case>, PresentError> {
        let (entries, next_cursor) =
            page_within::<CasesOfTeam>(self.view, &key_encoding::numbered(team.as_str()), query)?;
        let mut items = Vec::with_capacity(entries.len());
        for ((_, id), ()) in entries {
            items.extend(self.case(&id)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Lists the cases of all the caller's teams, oldest first.
    ///
    /// # Errors
    /// See [`Self::users`].
    pub fn cases(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Case>, PresentError> {
        if !caller.sees_everything() {
            return self.own_cases(caller, query);
        }
        let is_visible = |_: &CaseId, case: &CaseRecord| Ok(case.deleted_at.is_none());
        let (entries, next_cursor) = filtered_page::<Cases>(self.view, &[], query, is_visible)?;
        let cluster = self.cluster_id()?;
        Ok(Page {
            items: entries.into_iter().map(|(id, record)| present_case(&cluster, id, record)).collect(),
            next_cursor,
        })
    }

    fn present_team(&self, id: TeamId, record: TeamRecord) -> Result<Team, StateError> {
        let identity = record.identity(self.view, &id)?;
        let mut members = Vec::with_capacity(record.members.len());
        for (user, role) in record.members {
            let name = self.view.get_record::<Users>(&user)?.map(|record| record.name).unwrap_or_default();
            members.push(TeamMember { user, name, role });
        }
        Ok(Team { id, name: record.name, members, created_at: record.created_at, identity: Some(identity) })
    }

    fn cluster_id(&self) -> Result<String, StateError> {
        let meta = self.view.get_record::<Meta>(&())?.unwrap_or_default();
        Ok(meta.cluster.map(|id| id.to_string()).unwrap_or_default())
    }
}

pub(crate) fn present_user(id: UserId, record: UserRecord) -> User {
    User {
        id,
        name: record.name,
        service: record.service,
        administrator: record.administrator,
        disabled: record.disabled,
        created_at: record.created_at,
        display_name: record.display_name,
        email: record.email,
        issuer: record.identity.map(|identity| identity.issuer),
        last_login_at: record.last_login_at,
        last_active_at: record.last_active_at,
        removing_since: record.removing_since,
    }
}

fn present_case(cluster: &str, id: CaseId, record: CaseRecord) -> Case {
    let identity = record.identity.unwrap_or_else(|| LastingId::of(&format!("{cluster}/{id}"), record.created_at));
    Case {
        id,
        team: record.team,
        name: record.name,
        description: record.description,
        created_by: record.created_by,
        created_at: record.created_at,
        expires_in_s: record.expires_in_s,
        idle_expires_in_s: record.idle_expires_in_s,
        hold: None,
        identity: Some(identity),
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the cases of the caller's teams, oldest first.
    pub(crate) fn own_cases(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Case>, PresentError> {
        let after = after::<Cases>(&[], query)?;
        let mut ranges = Vec::new();
        for team in self.teams_of(caller)? {
            let (prefix, after) = (key_encoding::numbered(team.as_str()), after.clone().map(|case| (team, case)));
            let sorted = |(_, case): &(TeamId, CaseId), (): &()| (Cases::encode(case), case.to_string());
            ranges.push(self.walk::<CasesOfTeam>(prefix, after, sorted));
        }
        let (ids, next_cursor) =
            page_of_merged(ranges, query, |id: &CaseId| caller.may(self.view, Action::Read, Resource::Case(id)))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(self.case(&id)?);
        }
        Ok(Page { items, next_cursor })
    }
}
