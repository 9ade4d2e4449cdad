//! Finds users by their names and addresses.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::accounts::{UserRecord, Users, UsersByEmail, UsersByName},
        state::reader::TableReader as _,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::UserId;

impl ClusterSnapshot<'_> {
    /// Finds users by name or e-mail address.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn users_by_name_or_email(&self, text: &str) -> Result<Vec<(UserId, UserRecord)>, StateError> {
        let mut users = self.users_with_email(text)?;
        if let Some(id) = self.view.get_record::<UsersByName>(&text.to_lowercase())?
            && users.iter().all(|(other, _)| *other != id)
        {
            users.extend(self.view.get_record::<Users>(&id)?.map(|record| (id, record)));
        }
        Ok(users)
    }

    /// Finds users by e-mail address.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn users_with_email(&self, email: &str) -> Result<Vec<(UserId, UserRecord)>, StateError> {
        let mut users = Vec::new();
        for key in self.view.scan_keys::<UsersByEmail>(&key_encoding::text(&email.to_lowercase()), None) {
            let (_, id) = key?;
            users.extend(self.view.get_record::<Users>(&id)?.map(|record| (id, record)));
        }
        Ok(users)
    }
}
