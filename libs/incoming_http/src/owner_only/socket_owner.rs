//! Asks Linux which user has the other end of a loopback connection.
//!
//! The formats are those of sock_diag(7) and proc_net(5). A socket that no process has open any more has no inode, and
//! is listed as root's. It counts as nobody's.

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with};
use socket2::{SockAddr, SockRef};
use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    os::fd::AsFd,
};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u8 = 10;
/// With this index, the lookup also finds a socket that is bound to the interface.
const LOOPBACK_INTERFACE: u32 = 1;
/// `nlmsghdr` and `inet_diag_req_v2`.
const REQUEST_LEN: u32 = 72;
/// Offsets in a reply, which is `nlmsghdr` and `inet_diag_msg`.
const TYPE_AT: usize = 4;
const STATE_AT: usize = 17;
const USER_AT: usize = 80;
const INODE_AT: usize = 84;

/// Where sockets are looked up.
#[derive(Debug, Clone, Copy)]
pub(super) enum SocketTable {
    /// One lookup in a hash table.
    SockDiag,
    /// A list of all sockets, for kernels and sandboxes without sock_diag.
    Proc,
}

impl SocketTable {
    /// Returns the first table that names `own_user` for a connection of this process.
    pub(super) fn find(own_user: u32) -> io::Result<Self> {
        if stands_for_unmapped_users(own_user) {
            return Err(io::Error::other(format!("in this user namespace, all strangers are user {own_user} too")));
        }
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let client = TcpStream::connect(listener.local_addr()?)?;
        let from = client.local_addr()?;
        let to = client.peer_addr()?;
        for table in [Self::SockDiag, Self::Proc] {
            if table.user_of(from, to).is_ok_and(|user| user == Some(own_user)) {
                return Ok(table);
            }
        }
        Err(io::Error::other("neither sock_diag nor /proc/net/tcp works"))
    }

    pub(super) fn user_at_other_end(self, stream: &impl AsFd) -> io::Result<u32> {
        let socket = SockRef::from(stream);
        let user = self.user_of(canonical(&socket.peer_addr()?)?, canonical(&socket.local_addr()?)?)?;
        // After a reset, its addresses may have gone to somebody else's connection. This call then fails.
        socket.peer_addr()?;
        user.ok_or_else(|| io::Error::other("no program of this machine has its other end open"))
    }

    /// Returns the user of the open socket at `from` that is connected to `to`.
    fn user_of(self, from: SocketAddr, to: SocketAddr) -> io::Result<Option<u32>> {
        match self {
            Self::SockDiag => ask_sock_diag(from, to),
            Self::Proc => search_proc(from, to),
        }
    }
}

/// A user namespace shows all users that it does not map as the overflow user.
fn stands_for_unmapped_users(user: u32) -> bool {
    let overflow_user = fs::read_to_string("/proc/sys/kernel/overflowuid").unwrap_or_default();
    let mapping = fs::read_to_string("/proc/self/uid_map");
    let maps_only_some = mapping.is_ok_and(|mapping| !mapping.split_whitespace().eq(["0", "0", "4294967295"]));
    maps_only_some && overflow_user.trim().parse() == Ok(user)
}

fn canonical(address: &SockAddr) -> io::Result<SocketAddr> {
    let address = address.as_socket().ok_or(io::ErrorKind::InvalidInput)?;
    Ok(SocketAddr::new(address.ip().to_canonical(), address.port()))
}

fn ask_sock_diag(from: SocketAddr, to: SocketAddr) -> io::Result<Option<u32>> {
    let kernel =
        socket_with(AddressFamily::NETLINK, SocketType::DGRAM, SocketFlags::CLOEXEC, Some(netlink::SOCK_DIAG))?;
    send(&kernel, &sock_diag_request(from, to), SendFlags::empty())?;
    // The kernel has answered by the time that `send` returns.
    let mut reply = [0; 128];
    recv(&kernel, &mut reply, RecvFlags::DONTWAIT)?;
    let number_at = |at: usize| u32::from_ne_bytes([reply[at], reply[at + 1], reply[at + 2], reply[at + 3]]);
    let is_found = reply[TYPE_AT..].starts_with(&SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    // If the connection is gone, the kernel answers with whatever listens on its port.
    if !is_found || reply[STATE_AT] == TCP_LISTEN || number_at(INODE_AT) == 0 {
        return Ok(None);
    }
    Ok(Some(number_at(USER_AT)))
}

fn sock_diag_request(from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    let family = if from.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let mut request = Vec::new();
    request.extend(REQUEST_LEN.to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend(NLM_F_REQUEST.to_ne_bytes());
    // No sequence number, and no sender.
    request.extend([0; 8]);
    request.extend([family.as_raw() as u8, IPPROTO_TCP, 0, 0]);
    // All states.
    request.extend(u32::MAX.to_ne_bytes());
    request.extend(from.port().to_be_bytes());
    request.extend(to.port().to_be_bytes());
    for address in [from, to] {
        let mut field = octets(address.ip());
        field.resize(16, 0);
        request.extend(field);
    }
    request.extend(LOOPBACK_INTERFACE.to_ne_bytes());
    // Any cookie.
    request.extend(u64::MAX.to_ne_bytes());
    request
}

fn search_proc(from: SocketAddr, to: SocketAddr) -> io::Result<Option<u32>> {
    if from.is_ipv4()
        && let Some(user) = user_in_list(&fs::read_to_string("/proc/net/tcp")?, from, to)
    {
        return Ok(Some(user));
    }
    // Programs such as Java reach IPv4 addresses with IPv6 sockets.
    Ok(user_in_list(&fs::read_to_string("/proc/net/tcp6")?, mapped(from), mapped(to)))
}

fn user_in_list(list: &str, from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let addresses = format!(": {} {} ", as_listed(from), as_listed(to));
    for line in list.lines().filter(|line| line.contains(&addresses)) {
        let columns: Vec<_> = line.split_whitespace().collect();
        if let [_, _, _, _, _, _, _, user, _, inode, ..] = columns[..]
            && inode != "0"
        {
            return user.parse().ok();
        }
    }
    None
}

fn as_listed(address: SocketAddr) -> String {
    let octets = octets(address.ip());
    let words: Vec<_> = octets.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))).collect();
    format!("{}:{:04X}", words.concat(), address.port())
}

fn mapped(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(ip) => SocketAddr::new(ip.to_ipv6_mapped().into(), address.port()),
        IpAddr::V6(_) => address,
    }
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::process::geteuid;
    use std::{net::Shutdown, time::Duration};

    /// Returns the client's end and the server's. `None` if the machine lacks that kind of address.
    fn connected(listen: &str, connect: &str) -> Option<(TcpStream, TcpStream)> {
        let listener = TcpListener::bind((listen, 0)).ok()?;
        let client = TcpStream::connect((connect, listener.local_addr().unwrap().port())).ok()?;
        Some((client, listener.accept().unwrap().0))
    }

    /// The table that this machine would use, and the one that works everywhere.
    fn tables() -> [SocketTable; 2] {
        [SocketTable::find(geteuid().as_raw()).unwrap(), SocketTable::Proc]
    }

    #[test]
    fn an_open_connection_has_its_user_in_each_kind_of_address() {
        let with_ipv6 = [connected("::1", "::1"), connected("127.0.0.1", "::ffff:127.0.0.1")];
        let all = with_ipv6.into_iter().flatten().chain([connected("127.0.0.2", "127.0.0.2").unwrap()]);
        for (client, server) in all {
            // Some clients close their sending side after the request.
            client.shutdown(Shutdown::Write).unwrap();
            for table in tables() {
                assert_eq!(table.user_at_other_end(&server).unwrap(), geteuid().as_raw(), "{table:?} {client:?}");
            }
        }
    }

    #[test]
    fn a_closed_connection_is_not_roots() {
        let (client, server) = connected("127.0.0.1", "127.0.0.1").unwrap();
        drop(client);
        for table in tables() {
            assert!(table.user_at_other_end(&server).is_err(), "{table:?}");
        }
    }

    #[test]
    fn a_listener_on_the_port_of_a_reset_connection_is_not_its_user() {
        let (client, _server) = connected("127.0.0.1", "127.0.0.1").unwrap();
        let from = client.local_addr().unwrap();
        let to = client.peer_addr().unwrap();
        SockRef::from(&client).set_linger(Some(Duration::ZERO)).unwrap();
        drop(client);
        let _listener = TcpListener::bind(from);
        for table in tables() {
            assert!(!matches!(table.user_of(from, to), Ok(Some(_))), "{table:?}");
        }
    }

    #[test]
    fn a_system_that_names_another_user_is_not_believed() {
        assert!(SocketTable::find(geteuid().as_raw() + 1).is_err());
    }
}
