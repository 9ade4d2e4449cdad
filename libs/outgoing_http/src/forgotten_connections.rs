//! A firewall that restarts forgets the open connections, and drops their packets without a word.

use std::time::Duration;

/// Has the kernel end a connection whose peer acknowledges nothing for five seconds, in use or idle. A peer that only
/// thinks long keeps it, but one that stops reading does not. So this is for small requests.
pub fn end_forgotten_connections(builder: reqwest::ClientBuilder) -> reqwest::ClientBuilder {
    let builder = builder.tcp_keepalive(Duration::from_secs(2)).tcp_keepalive_interval(Duration::from_secs(1));
    #[cfg(target_os = "linux")]
    let builder = builder.tcp_user_timeout(Duration::from_secs(5));
    builder
}
