//! Blocks private addresses unless the operator has granted them. The owner of a host name controls what it resolves
//! to.

use microtome_proto::pipeline::Endpoint;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Azure's metadata service, which has an address in the public range.
const AZURE_METADATA: Ipv4Addr = Ipv4Addr::new(168, 63, 129, 16);

/// Returns the reason, if any, why this address of a granted host is blocked.
pub(super) fn block_reason(to: &Endpoint, address: SocketAddr, named: &[Endpoint]) -> Option<String> {
    let ip = address.ip().to_canonical();
    let is_named = named.iter().any(|named| named.address() == Some(ip) && named.port == address.port());
    // These names always refer to the local machine (RFC 6761).
    let is_local_name = to.host == "localhost" || to.host.ends_with(".localhost");
    if is_named || is_public(ip) || (is_local_name && ip.is_loopback()) {
        return None;
    }
    let address = Endpoint { host: ip.to_string(), port: address.port() };
    Some(format!("it resolves to {address}, inside a private network: the operator has to grant '{address}', too"))
}

/// Whether an address is public, according to IANA's special-purpose registries.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            let [a, b, c, _] = ip.octets();
            let is_special = ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local()
                || ip.is_multicast()
                || ip.is_documentation()
                || matches!(
                    (a, b, c),
                    (0 | 240..=255, ..) | (100, 64..=127, _) | (192, 0, 0) | (192, 88, 99) | (198, 18 | 19, _)
                );
            !is_special && ip != AZURE_METADATA
        }
        IpAddr::V6(ip) => match ip.segments() {
            // NAT64 and 6to4 addresses embed an IPv4 address.
            [0x64, 0xff9b, 0, 0, 0, 0, high, low] => is_public(embedded(high, low)),
            [0x2002, high, low, ..] => is_public(embedded(high, low)),
            [0x2001, 0..=0x1ff | 0xdb8, ..] | [0x3fff, 0..=0xfff, ..] => false,
            [first, ..] => first & 0xe000 == 0x2000 && ip != Ipv6Addr::LOCALHOST,
        },
    }
}

fn embedded(high: u16, low: u16) -> IpAddr {
    IpAddr::V4(Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_and_granted_addresses_are_allowed() {
        let [api, local]: [Endpoint; 2] = ["api.example.org:443", "localhost:443"].map(|text| text.parse().unwrap());
        let rejected = |to: &Endpoint, ip: &str, named: &[Endpoint]| {
            block_reason(to, SocketAddr::new(ip.parse().unwrap(), 443), named).is_some()
        };
        for ip in ["8.8.8.8", "2606:4700::1111", "64:ff9b::808:808"] {
            assert!(!rejected(&api, ip, &[]), "{ip}");
        }
        for ip in [
            "127.0.0.1",
            "10.1.2.3",
            "172.16.0.1",
            "192.168.1.1",
            "169.254.169.254",
            "100.100.100.200",
            "168.63.129.16",
            "0.0.0.0",
            "224.0.0.1",
            "255.255.255.255",
            "::1",
            "::",
            "fe80::1",
            "fd00:ec2::254",
            "::ffff:10.0.0.1",
            "64:ff9b::a00:1",
            "2002:a00:1::",
            "::7f00:1",
        ] {
            assert!(rejected(&api, ip, &[]), "{ip}");
        }
        assert!(!rejected(&local, "127.0.0.1", &[]) && rejected(&local, "10.0.0.1", &[]));
        let named: [Endpoint; 2] = ["10.0.0.1:443", "10.0.0.2:80"].map(|text| text.parse().unwrap());
        assert!(!rejected(&api, "10.0.0.1", &named) && rejected(&api, "10.0.0.2", &named));
    }
}
