//! Versions of the protocol between servers, which covers internal requests and log entries.
//!
//! A release raises the version by one if it sends or writes something that the previous release does not understand.
//! Adjacent versions work together, which allows rolling upgrades. New kinds of log entries are not written until all
//! coordinators support them.

/// The protocol of version 0.9.0, the oldest whose servers work with these. Data of older protocols still opens.
pub const OLDEST_SUPPORTED: u32 = 10;
/// The protocol of this release.
pub const PROTOCOL: u32 = 11;
/// Every way to remove a file leads into one trash, and a file follows the period of its place.
pub const ONE_TRASH: u32 = 11;
/// A second node takes an upload while it arrives, and the upload is acknowledged once both have it.
pub const TWO_COPIES: u32 = 11;
/// Disabling an account, or replacing its password, ends its links, key pairs, invitations and tokens for good.
pub const FINAL_SHUTOUT: u32 = 11;
/// The audit log's entry for a list of several cases has their numbers.
pub const NUMBERS_OF_READ_CASES: u32 = 11;
/// Links and key pairs are removed soon after their end.
pub const ENDED_LINKS_GO: u32 = 11;
/// A ticket has a scope, and can name an application's user.
pub const TICKETS: u32 = 11;
/// A link can show annotations and include plain pictures.
pub const FULLER_LINKS: u32 = 11;
/// A space can have a webhook, and every leader resumes a stream of events.
pub const HEARD_CHANGES: u32 = 11;
/// A checksum answers with a stored file only if the request names its path, or says `skip_if_stored`.
pub const CHECKSUM_ONLY_VERIFIES: u32 = 11;
/// An upload's record keeps what its sender has demanded of its node.
pub const KEPT_DEMANDS: u32 = 11;

/// What version 0.9.0 calls its protocol in raft's messages and in the answer to a registration. So do older versions:
/// only a coordinator's status, a node's report and `GET /v1/cluster` tell them apart.
pub const STATED_BY_0_9: u32 = 7;

/// What to do about a server that is too old.
pub const STOP_ALL_SERVERS: &str = "To upgrade from a version before 0.9.0, stop all servers, install the new version \
                                    on each, and start them again";

/// Says why a server of the protocol `own` refuses `other`, which speaks `theirs`. `None` if they work together.
pub fn refusal(other: &str, theirs: u32, own: u32) -> Option<String> {
    if theirs < OLDEST_SUPPORTED {
        return Some(format!("{other} speaks protocol {theirs}, which is too old. {STOP_ALL_SERVERS}"));
    }
    if theirs.abs_diff(own) > 1 {
        return Some(format!("{other} speaks protocol {theirs}, and this server {own}: upgrade the older one"));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_adjacent_protocols_from_the_oldest_supported_on_work_together() {
        assert_eq!(refusal("node a", 10, 10), None);
        assert_eq!(refusal("node a", 10, 11), None);
        assert_eq!(refusal("node a", 11, 10), None);
        assert!(refusal("node a", 12, 10).unwrap().contains("upgrade the older one"));
        assert!(refusal("node a", 9, 10).unwrap().contains("stop all servers"));
    }
}
