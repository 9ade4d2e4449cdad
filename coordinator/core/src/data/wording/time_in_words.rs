//! Times in messages, as the command line shows them. Not for texts that are stored, because all versions must store the same.

use microtome_proto::Timestamp;

/// For example "2027-01-31 08:00:00Z".
pub(crate) fn time(at: Timestamp) -> String {
    let text = at.to_string();
    match text.split_once('.') {
        Some((whole, _)) => format!("{}Z", whole.replace('T', " ")),
        None => text,
    }
}
