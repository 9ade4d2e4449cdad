//! User search, unused accounts and invitations.

use crate::{
    answers::accounts::present_user,
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{InvitationRecord, Invitations, Teams, UserRecord, Users},
            cluster::Meta,
        },
        state::{
            pagination::{PresentError, bad_query, filtered_page},
            reader::{StateReader, TableReader as _},
        },
    },
    people::{access::subject::Subject, accounts::invitations::may_invite},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    InvitationId, TeamId, Timestamp, UserId,
    account::{FoundUser, Invitation, SEARCH_CHARS_MAX, SEARCH_CHARS_MIN, SEARCH_RESULTS_MAX, User},
    page::{Page, PageQuery},
};

/// Delay between reporting an unused account and removing it, if removal is enabled.
const REMOVED_AFTER_MS: u64 = 7 * 86_400_000;

/// Unused accounts that need action.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UnusedAccounts {
    /// Not yet reported to administrators, each with its name and last activity.
    pub to_report: Vec<(UserId, String, Timestamp)>,
    /// Reported at least a week ago and still unused. Excludes administrators.
    pub to_remove: Vec<UserId>,
}

impl ClusterSnapshot<'_> {
    /// Finds the accounts that have been unused for `after_ms`.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn unused_accounts(&self, now: Timestamp, after_ms: u64) -> Result<UnusedAccounts, StateError> {
        let mut unused = UnusedAccounts::default();
        let Some(tracked_since) = self.view.get_record::<Meta>(&())?.and_then(|meta| meta.activity_followed_since)
        else {
            return Ok(unused);
        };
        for entry in self.view.scan_records::<Users>(&[], None) {
            let (id, user) = entry?;
            let since = user.unused_since(tracked_since);
            if user.removing_since.is_some() || since.plus_millis(after_ms) > now {
                continue;
            }
            match user.unused_reported_at.filter(|reported_at| *reported_at >= since) {
                None => unused.to_report.push((id, user.name, since)),
                Some(reported_at) if !user.administrator && reported_at.plus_millis(REMOVED_AFTER_MS) <= now => {
                    unused.to_remove.push(id);
                }
                Some(_) => {}
            }
        }
        Ok(unused)
    }

    /// Searches user names and display names for `text`, prefix matches first. Excludes service accounts and disabled
    /// users.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the text is too short or too long.
    pub fn search_users(&self, text: &str) -> Result<Vec<FoundUser>, PresentError> {
        let text = text.trim().to_lowercase();
        let chars = text.chars().count();
        if !(SEARCH_CHARS_MIN..=SEARCH_CHARS_MAX).contains(&chars) {
            let detail = format!("'q' has {chars} characters: it must have {SEARCH_CHARS_MIN} to {SEARCH_CHARS_MAX}");
            return Err(bad_query(detail));
        }
        let mut found = Vec::new();
        for entry in self.view.scan_records::<Users>(&[], None) {
            let (id, UserRecord { name, display_name, service, disabled, .. }) = entry?;
            let names = [Some(&name), display_name.as_ref()].into_iter().flatten().map(|name| name.to_lowercase());
            let position = names.filter_map(|name| name.find(&text)).min();
            if let Some(position) = position.filter(|_| !service && !disabled) {
                found.push((position > 0, name.to_lowercase(), FoundUser { id, name, display_name }));
            }
        }
        found.sort_by(|(one, a, _), (other, b, _)| (one, a).cmp(&(other, b)));
        Ok(found.into_iter().take(SEARCH_RESULTS_MAX).map(|(.., user)| user).collect())
    }

    /// Lists the users with no activity after `before`, oldest first.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn unused_users(&self, before: Timestamp, query: &PageQuery) -> Result<Page<User>, PresentError> {
        let tracked_since = self.view.get_record::<Meta>(&())?.and_then(|meta| meta.activity_followed_since);
        let is_visible = |_: &UserId, user: &UserRecord| {
            Ok(tracked_since.is_some_and(|tracked_since| user.unused_since(tracked_since) <= before))
        };
        let (entries, next_cursor) = filtered_page::<Users>(self.view, &[], query, is_visible)?;
        Ok(Page { items: entries.into_iter().map(|(id, record)| present_user(id, record)).collect(), next_cursor })
    }

    /// Returns an open invitation.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn invitation(&self, id: &InvitationId) -> Result<Option<Invitation>, StateError> {
        let record = self.view.get_record::<Invitations>(id)?;
        record.map(|record| self.present_invitation(id.clone(), record)).transpose()
    }

    /// Lists the invitations that the caller may revoke, optionally for one team.
    ///
    /// # Errors
    /// See [`Self::unused_users`].
    pub fn invitations(
        &self,
        caller: &Subject,
        team: Option<&TeamId>,
        query: &PageQuery,
    ) -> Result<Page<Invitation>, PresentError> {
        let is_visible = |_: &InvitationId, invitation: &InvitationRecord| {
            let is_selected = team.is_none_or(|team| invitation.team.as_ref() == Some(team));
            Ok(is_selected && may_invite(self.view, caller, invitation.team.as_ref())?.is_ok())
        };
        let (entries, next_cursor) = filtered_page::<Invitations>(self.view, &[], query, is_visible)?;
        let mut items = Vec::with_capacity(entries.len());
        for (id, record) in entries {
            items.push(self.present_invitation(id, record)?);
        }
        Ok(Page { items, next_cursor })
    }

    fn present_invitation(&self, id: InvitationId, record: InvitationRecord) -> Result<Invitation, StateError> {
        let team_name = match &record.team {
            Some(team) => self.view.get_record::<Teams>(team)?.map(|team| team.name),
            None => None,
        };
        Ok(Invitation {
            id,
            team: record.team,
            team_name,
            role: record.role,
            email: record.email,
            invited_by: record.invited_by.map(|user| user.to_string()).unwrap_or_default(),
            created_at: record.created_at,
            ends_at: record.ends_at,
        })
    }
}

/// Returns the e-mail addresses of the enabled administrators.
pub fn administrator_addresses(view: &dyn StateReader) -> Result<Vec<String>, StateError> {
    let users = view.scan_records::<Users>(&[], None);
    let addresses =
        users.map(|entry| entry.map(|(_, user)| user.email.filter(|_| user.administrator && !user.disabled)));
    addresses.filter_map(Result::transpose).collect()
}
