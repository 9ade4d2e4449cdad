//! The demo's listening sockets. They are bound here and passed to the servers, so that no other program can take a
//! port in between.

use anyhow::{Context as _, anyhow, bail};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    net::{Ipv4Addr, TcpListener},
    path::Path,
};

/// It also marks a folder as a demo's.
pub(super) const PORTS_FILE: &str = "ports.json";
const COORDINATORS: [u16; 3] = [7400, 7401, 7402];
const NODES: [u16; 3] = [7500, 7501, 7502];

/// Loopback sockets for all servers.
pub(crate) struct Listeners {
    pub(crate) coordinators: [TcpListener; 3],
    pub(crate) nodes: [TcpListener; 3],
}

/// `ports.json` in the demo folder. Ports must be stable because the coordinators store each other's addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Ports {
    version: u32,
    coordinators: [u16; 3],
    nodes: [u16; 3],
}

impl Listeners {
    /// Binds the ports recorded in the folder. A new folder gets the default ports, or free ones if they are taken.
    /// `wanted` is the port of the first coordinator, where 0 means any free one.
    pub(crate) fn bind(folder: &Path, wanted: Option<u16>) -> anyhow::Result<Self> {
        let file = folder.join(PORTS_FILE);
        if file.exists() {
            let read = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
            let ports: Ports = serde_json::from_slice(&read)
                .with_context(|| format!("cannot parse {}; use another folder", file.display()))?;
            let recorded = ports.coordinators[0];
            if let Some(wanted @ 1..) = wanted
                && wanted != recorded
            {
                bail!(
                    "cannot move the demo in {} to port {wanted}, because its servers have stored port {recorded}: \
                     leave out --port, or use another folder",
                    folder.display()
                );
            }
            let bind_again = |ports| match bind(ports) {
                Ok(listeners) => Ok(listeners),
                Err((port, error)) => bail!(
                    "cannot listen on port {port}, which the demo in {} uses ({error}): stop the program that \
                     occupies it, or use another folder",
                    folder.display()
                ),
            };
            return Ok(Self { coordinators: bind_again(ports.coordinators)?, nodes: bind_again(ports.nodes)? });
        }
        let listeners = match wanted {
            Some(port) => Self::bind_beside(port)?,
            None => Self { coordinators: bind_free(COORDINATORS)?, nodes: bind_free(NODES)? },
        };
        let ports =
            Ports { version: 1, coordinators: ports(&listeners.coordinators)?, nodes: ports(&listeners.nodes)? };
        fs::write(&file, serde_json::to_vec(&ports)?).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(listeners)
    }

    /// Leaves the default ports to other programs: the other servers get the next five, or free ones.
    fn bind_beside(port: u16) -> anyhow::Result<Self> {
        let first = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            anyhow!("cannot listen on port {port} ({error}): choose another, or leave out --port to get a free one")
        })?;
        let next = |distance| bind_or_any(if port == 0 { 0 } else { port.checked_add(distance).unwrap_or(0) });
        Ok(Self { coordinators: [first, next(1)?, next(2)?], nodes: [next(3)?, next(4)?, next(5)?] })
    }
}

/// The ports of bound sockets.
pub(crate) fn ports(listeners: &[TcpListener; 3]) -> io::Result<[u16; 3]> {
    let port = |at: usize| listeners[at].local_addr().map(|address| address.port());
    Ok([port(0)?, port(1)?, port(2)?])
}

fn bind(ports: [u16; 3]) -> Result<[TcpListener; 3], (u16, io::Error)> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| (port, error));
    Ok([bind(ports[0])?, bind(ports[1])?, bind(ports[2])?])
}

/// The default ports, with a free one in place of each that is taken.
fn bind_free(default: [u16; 3]) -> anyhow::Result<[TcpListener; 3]> {
    Ok([bind_or_any(default[0])?, bind_or_any(default[1])?, bind_or_any(default[2])?])
}

fn bind_or_any(port: u16) -> anyhow::Result<TcpListener> {
    match TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
        Ok(listener) => Ok(listener),
        Err(_) => TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("no port is free on this machine"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With `--port`, the nodes still took 7500 to 7502, which `serve` needs.
    #[test]
    fn a_given_port_has_the_others_beside_it() {
        let is_beside = |port: u16| {
            Listeners::bind_beside(port)
                .is_ok_and(|bound| ports(&bound.nodes).unwrap() == [port + 3, port + 4, port + 5])
        };
        // Other programs may have some of these.
        assert!((9_610..9_700).step_by(10).any(is_beside));
    }

    #[test]
    fn free_ports_replace_taken_ones_and_a_folder_keeps_its_ports() {
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = taken.local_addr().unwrap().port();
        let free = ports(&bind_free([port; 3]).unwrap()).unwrap();
        assert!(!free.contains(&port) && free[0] != free[1] && free[1] != free[2]);

        let folder = tempfile::tempdir().unwrap();
        let first = ports(&Listeners::bind(folder.path(), None).unwrap().nodes).unwrap();
        let again = Listeners::bind(folder.path(), None).unwrap();
        assert_eq!(ports(&again.nodes).unwrap(), first);
        // The sockets stay bound as long as they are held.
        let rejected = Listeners::bind(folder.path(), None).err().unwrap().to_string();
        assert!(rejected.contains(&ports(&again.coordinators).unwrap()[0].to_string()), "{rejected}");
    }
}
