//! Spares a reader's redirects a signature each. Those of one second have the same claims.

use microtome_proto::token::{Claims, Grantor, InvalidKey};
use parking_lot::Mutex;
use std::collections::VecDeque;

const KEPT_MAX: usize = 64;

#[derive(Default)]
pub(super) struct RecentTokens(Mutex<VecDeque<(Claims, Grantor, String)>>);

impl RecentTokens {
    pub(super) fn get_or_sign(
        &self,
        claims: &Claims,
        by: &Grantor,
        sign: impl FnOnce() -> Result<String, InvalidKey>,
    ) -> Result<String, InvalidKey> {
        if let Some((.., token)) =
            self.0.lock().iter().find(|(signed, signed_by, _)| signed == claims && signed_by == by)
        {
            return Ok(token.clone());
        }
        let token = sign()?;
        let mut recent = self.0.lock();
        recent.push_front((claims.clone(), by.clone(), token.clone()));
        recent.truncate(KEPT_MAX);
        Ok(token)
    }
}
