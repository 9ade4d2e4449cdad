//! Opens `serve` to colleagues, and to further machines.

use super::settings::{Settings, unicode};
use crate::commands::cluster::setup::{Host, ensure_secret, publish_authorities};
use anyhow::Context as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use toml_edit::{Array, Item, value};

/// Reserved for documentation. Nothing is sent there: choosing the route shows this machine's address.
const ANY_OTHER_MACHINE: &str = "192.0.2.1:9";

fn parse_listen(listen: &str) -> anyhow::Result<SocketAddr> {
    let first = listen.to_socket_addrs().ok().and_then(Iterator::min);
    first.with_context(|| format!("'{listen}' is not an address: give --listen one such as 0.0.0.0:7400"))
}

/// Returns a listening address with the same port, which those reach who are given `host`.
pub(super) fn opened(listen: &str, host: &Host) -> anyhow::Result<String> {
    let mut address = parse_listen(listen)?;
    if !address.ip().is_loopback() || host.is_local() {
        return Ok(listen.to_owned());
    }
    address.set_ip(if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() });
    Ok(address.to_string())
}

pub(super) fn machine_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Without an address, others use the machine's name.
pub(super) fn host(address: Option<&str>) -> anyhow::Result<Host> {
    Ok(address.unwrap_or(&machine_name()).parse()?)
}

fn own_ip_address() -> Option<IpAddr> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect(ANY_OTHER_MACHINE).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

impl Settings {
    /// The name at which colleagues reach this machine, once it is open to them.
    pub(super) fn address(&self) -> Option<&str> {
        self.get("serve", "address")
    }

    /// Turns logins and TLS on, and listens to other computers.
    pub(super) fn let_colleagues_in(&mut self, address: Option<&str>) -> anyhow::Result<()> {
        let host = host(address.or(self.address()))?;
        if !self.layers()?.auth()?.is_on() {
            let secret = ensure_secret(&self.file())?;
            self.set("auth", "secret_file", value(unicode(&secret)?));
        }
        let listen = opened(self.listen().unwrap_or_default(), &host)?;
        let page = format!("https://{host}:{}", parse_listen(&listen)?.port());
        // An address that its user has set, such as that of a proxy, stays.
        let former = self.address().map(|former| format!("https://{former}:"));
        if self.get("accounts", "url").is_none_or(|url| former.is_some_and(|former| url.starts_with(&former))) {
            self.set("accounts", "url", value(page));
        }
        self.document["coordinators"][0]["listen"] = value(listen);
        self.set("cluster", "relay", value(true));
        self.set("serve", "address", value(host.to_string()));
        self.add_certificate_name(&host.to_string());
        if let Some(own) = own_ip_address() {
            self.add_certificate_name(&own.to_string());
        }
        publish_authorities(&self.file(), &self.layers()?)
    }

    fn add_certificate_name(&mut self, name: &str) {
        let listed = self.document.get("tls").and_then(|tls| tls.get("names")).and_then(Item::as_array);
        let mut names = listed.cloned().unwrap_or_else(Array::new);
        if names.iter().all(|listed| listed.as_str() != Some(name)) {
            names.push(name);
            self.set("tls", "names", value(names));
        }
    }

    /// Gives the coordinator and the node addresses at which other servers reach them, and new files a second copy.
    pub(super) fn let_machines_in(&mut self) -> anyhow::Result<()> {
        // 0.9.0 wrote this line.
        let population = self.document.get("cluster").and_then(|cluster| cluster.get("population"));
        if population.and_then(Item::as_integer) == Some(1) {
            self.set("cluster", "population", value(2));
        }
        let host: Host = self.address().unwrap_or_default().parse()?;
        let open = |server: &mut Item| {
            let listen = opened(server.get("listen").and_then(Item::as_str).unwrap_or_default(), &host)?;
            server["url"] = value(host.url(parse_listen(&listen)?.port()));
            server["listen"] = value(listen);
            anyhow::Ok(())
        };
        open(&mut self.document["coordinators"][0])?;
        open(&mut self.document["node"])
    }
}
