//! Creates the namespaces of a sandbox, and gives up the privileges that come with them.

use crate::sandbox::launcher_protocol::{HOSTNAME, NOBODY};
use rustix::{
    io::Errno,
    net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socket_with},
    process::{getegid, geteuid, setsid},
    system::sethostname,
    thread::{
        CapabilitySet, CapabilitySets, UnshareFlags, remove_capability_from_bounding_set, set_capabilities,
        set_no_new_privs, unshare_unsafe,
    },
};
use std::{fs, io};

/// The user and group of the node, which a new user namespace hides.
#[derive(Clone, Copy)]
pub(super) struct HostIds {
    user: u32,
    group: u32,
}

impl HostIds {
    pub(super) fn own() -> Self {
        Self { user: geteuid().as_raw(), group: getegid().as_raw() }
    }
}

/// Forks a process with one thread. The child is the first process of a new PID namespace, and has all capabilities in a
/// new user namespace.
#[expect(unsafe_code, reason = "no safe function forks")]
pub(super) fn is_child_after_fork() -> io::Result<bool> {
    let (flags, none) = (libc::c_long::from(libc::CLONE_NEWUSER | libc::CLONE_NEWPID | libc::SIGCHLD), 0_usize);
    // SAFETY: Without a new stack, the child continues on a copy of the memory, as after `fork`. There is one thread, so it
    // inherits no lock and no state that another thread is changing.
    match unsafe { libc::syscall(libc::SYS_clone, flags, none, none, none, none) } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(pid == 0),
    }
}

/// Creates the namespaces that do not depend on the run.
pub(super) fn prepare(HostIds { user, group }: HostIds) -> io::Result<()> {
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{NOBODY} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{NOBODY} {group} 1"))?;
    enter_new(UnshareFlags::NEWNET | UnshareFlags::NEWIPC | UnshareFlags::NEWUTS)?;
    sethostname(HOSTNAME.as_bytes())?;
    enable_loopback()
}

/// Creates the namespaces that start from the current mounts and cgroup.
pub(super) fn complete() -> io::Result<()> {
    enter_new(UnshareFlags::NEWNS | UnshareFlags::NEWCGROUP)
}

#[expect(unsafe_code, reason = "the safe function is deprecated")]
fn enter_new(namespaces: UnshareFlags) -> io::Result<()> {
    // SAFETY: Only the flag `FILES` is unsafe, because it separates the descriptors of threads.
    let unshared = unsafe { unshare_unsafe(namespaces.difference(UnshareFlags::FILES)) };
    unshared.map_err(|error| io::Error::other(format!("cannot create namespaces: {error}")))
}

/// Leaves the node's terminal, and drops all capabilities for good.
pub(super) fn drop_privileges() -> io::Result<()> {
    setsid()?;
    set_no_new_privs(true)?;
    for bit in 0..u64::BITS {
        match remove_capability_from_bounding_set(CapabilitySet::from_bits_retain(1 << bit)) {
            // The kernel has no further capabilities.
            Err(Errno::INVAL) => break,
            removed => removed?,
        }
    }
    let none = CapabilitySet::empty();
    Ok(set_capabilities(None, CapabilitySets { effective: none, permitted: none, inheritable: none })?)
}

/// Sends `RTM_NEWLINK` with the flag `IFF_UP` for interface 1 (rtnetlink(7)). The kernel then assigns the addresses.
fn enable_loopback() -> io::Result<()> {
    let (flags, up) = ((libc::NLM_F_REQUEST | libc::NLM_F_ACK) as u16, libc::IFF_UP.to_ne_bytes());
    let header = [&32_u32.to_ne_bytes()[..], &libc::RTM_NEWLINK.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8]].concat();
    let link = [[0; 4], 1_i32.to_ne_bytes(), up, up].concat();
    let kernel = socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    send(&kernel, &[header, link].concat(), SendFlags::empty())?;
    // The response has a header of 16 bytes and a negated error number.
    let mut response = [[0; 4]; 5];
    recv(&kernel, response.as_flattened_mut(), RecvFlags::empty())?;
    match i32::from_ne_bytes(response[4]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
