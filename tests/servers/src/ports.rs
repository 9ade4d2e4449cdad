//! Ports that belong to one test process until it ends, even while their server is down.
//!
//! A process claims a port by listening on the one below it. Tests in all languages follow this rule, with the same
//! numbers.

use std::{
    hash::{BuildHasher as _, RandomState},
    mem,
    net::TcpListener,
};

const FIRST_CLAIM: u16 = 10_240;
/// `serve` also takes the port that is 100 higher. With this step, that is never a claim or another test's port.
const STEP: u16 = 8;
/// They end below 32,768, from where the system picks the ports of outgoing connections.
const CLAIMS: u64 = 2_800;

/// Claims a port on loopback.
pub fn free_port() -> u16 {
    listen_on_free_port().local_addr().unwrap().port()
}

/// Claims a port on loopback, and listens on it.
pub fn listen_on_free_port() -> TcpListener {
    // Clients of a test that has just ended may still call its ports, so the search starts anywhere.
    let random = RandomState::new();
    for attempt in 0..CLAIMS {
        let below = FIRST_CLAIM + STEP * (random.hash_one(attempt) % CLAIMS) as u16;
        if let Ok(claim) = TcpListener::bind(("127.0.0.1", below))
            && let Ok(listener) = TcpListener::bind(("127.0.0.1", below + 1))
        {
            mem::forget(claim);
            return listener;
        }
    }
    panic!("no port is free, or this process may open no more files");
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_port_without_a_server_is_not_given_again() {
        let ports: BTreeSet<_> = (0..300).map(|_| free_port()).collect();
        assert_eq!(ports.len(), 300);
        assert!(ports.iter().all(|port| !ports.contains(&(port + 100))));
    }
}
