//! Tables for replications, their conflicts, and the ties between copies and originals.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::worklist::Topic,
};
use microtome_proto::{
    copies::Tie,
    site::{Site, SiteScope},
    standby::Conflict,
};

table!(
    /// Replications by [`scope_key`] and id.
    Sites, b'7', (String, String) => Site,
    |key| key_encoding::texts(&key.0, &key.1),
    |bytes| key_encoding::take_texts(bytes),
    deleted_with: Nothing("it is removed on request"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

pub fn scope_key(scope: &SiteScope) -> String {
    match scope {
        SiteScope::Space(name) => format!("space:{name}"),
        SiteScope::Team(id) => format!("team:{id}"),
    }
}

table!(
    /// The counterparts of a case or file at the sites that a space or team is replicated to or from.
    Ties, 0x91, Topic => Vec<Tie>,
    |topic| topic.prefix(), |bytes| Topic::parse(&key_encoding::exact(key_encoding::take_text(bytes))?),
    deleted_with: MaterialOrCase, events: NOT_SHOWN, search: NOT_SEARCHED,
    recovery: No("the next round finds counterparts by their identities"), second_site: Yes, erasure: Yes,
);

table!(
    /// By the hash of their text, so that one that is found in every round is listed once.
    Conflicts, 0x8e, String => Conflict,
    |id| id.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("an administrator dismisses it"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
