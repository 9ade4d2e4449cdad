//! Evidence about a rotation of the secret: which step it has reached, and whom the next one would lock out.

use crate::{
    answers::alerts::{check::Check, conditions::AlertInputs},
    data::{
        commands::alerts::AlertCommand,
        encoding::stored_records::StateError,
        records::{accounts::Sessions, alerts::CurrentSecret},
        state::reader::TableReader as _,
    },
    people::owners::subject_name,
};
use microtome_proto::{Timestamp, evidence::Evidence, internal::SecretsInUse};
use std::{cmp::Reverse, collections::BTreeSet};

/// Maximum number of servers, tokens and holders that are named.
const NAMED_MAX: usize = 20;

impl AlertInputs<'_> {
    /// Returns the command that records the leader's secret, if it has changed.
    pub fn due_secret_record(&self) -> Result<Option<AlertCommand>, StateError> {
        let recorded = self.snapshot.view.get_record::<CurrentSecret>(&())?.map(|record| record.fingerprint);
        let current = self.secrets_of_leader().map(|secrets| secrets.current.clone());
        let is_due = current != recorded;
        Ok(current.filter(|_| is_due).map(|fingerprint| AlertCommand::RecordSecret { fingerprint }))
    }

    pub(super) fn of_secret(&self) -> Result<Option<Evidence>, StateError> {
        let Some(own) = self.secrets_of_leader() else { return Ok(None) };
        let check = Check::new("secret", "", self.at);
        let others =
            self.secrets().filter(|(_, other)| (&other.current, &other.previous) != (&own.current, &own.previous));
        let others: Vec<_> = others.map(|(server, _)| server.clone()).collect();
        if !others.is_empty() {
            let summary = format!("Servers whose secrets differ from the leader's: {}", list(&others));
            return Ok(Some(
                check.failed(summary, "Finish this step of the rotation on all servers before the next one."),
            ));
        }
        if own.previous.is_none() {
            return Ok(Some(check.good("All servers that respond have the same secret, and no other")));
        }
        let swapped_at = match self.snapshot.view.get_record::<CurrentSecret>(&())? {
            Some(record) if record.fingerprint != own.current => Some(self.at),
            Some(record) if record.replaced == own.previous => Some(record.since),
            _ => None,
        };
        let Some(swapped_at) = swapped_at else {
            let statuses = self.snapshot.statuses()?;
            let absent: Vec<_> = statuses
                .iter()
                .filter(|(_, node)| node.is_member() && !node.is_up())
                .map(|(id, _)| statuses.name_and_id(id))
                .collect();
            if !absent.is_empty() {
                let summary = format!(
                    "The secret is being rotated. Swapping the secrets may lock out these nodes: {}",
                    list(&absent)
                );
                return Ok(Some(check.failed(
                    summary,
                    "Start them first, or admit them again afterwards: see admission.md in the manual.",
                )));
            }
            let summary =
                "The secret is being rotated. Swapping the secrets locks out clients that trust only the old CA";
            let remedy = "Give every client both authorities from 'microtome cluster ca'. Then swap 'secret' and 'previous_secret', \
                          and replace long-lived tokens. See events/secret.md in the manual.";
            return Ok(Some(check.failed(summary, remedy)));
        };
        let tokens = if own.signs_tokens { self.service_tokens_before(swapped_at)? } else { Vec::new() };
        let summary = format!(
            "The secret is being rotated. Removing the old one ends its tokens. Old tokens of service accounts: {}. Last \
             uses of old tokens: {}",
            list(&tokens),
            list(&self.uses_of_old_tokens()?)
        );
        let remedy = "Replace them ('microtome users token' and 'users end-session', or 'microtome cluster token'). Then remove \
                      'previous_secret'. See events/secret.md in the manual.";
        Ok(Some(check.failed(summary, remedy)))
    }

    fn secrets(&self) -> impl Iterator<Item = (&String, &SecretsInUse)> {
        self.health.iter().filter_map(|(server, last)| Some((server, last.report.secrets.as_ref()?)))
    }

    fn secrets_of_leader(&self) -> Option<&SecretsInUse> {
        let leader = self.coordinators.iter().find(|one| one.leader)?;
        self.health.get(&format!("coordinator {}", leader.id))?.report.secrets.as_ref()
    }

    fn service_tokens_before(&self, swapped_at: Timestamp) -> Result<Vec<String>, StateError> {
        let mut tokens = Vec::new();
        for entry in self.snapshot.view.scan_records::<Sessions>(&[], None) {
            let (id, session) = entry?;
            if session.label.is_some() && session.created_at < swapped_at && self.at < session.ends_at {
                tokens.push(format!("{} {id}", subject_name(self.snapshot.view, session.user.as_str())?));
            }
        }
        Ok(tokens)
    }

    /// Returns the holders, the most recent first.
    fn uses_of_old_tokens(&self) -> Result<Vec<String>, StateError> {
        let mut uses: Vec<_> = self.secrets().flat_map(|(_, secrets)| &secrets.previous_used_by).collect();
        uses.sort_by_key(|(_, at)| Reverse(**at));
        let mut holders = BTreeSet::new();
        uses.retain(|(holder, _)| holders.insert(*holder));
        uses.into_iter()
            .map(|(holder, at)| Ok(format!("{} at {at}", subject_name(self.snapshot.view, holder)?)))
            .collect()
    }
}

fn list(names: &[String]) -> String {
    match names.len() {
        0 => "none".to_owned(),
        1..=NAMED_MAX => names.join(", "),
        count => format!("{} and {} more", names[..NAMED_MAX].join(", "), count - NAMED_MAX),
    }
}
