//! Per-process rlimits, a backstop for programs that outrun the watchdog. They are slightly above the real limits, so
//! that normally the node terminates the program and can report why.

use microtome_proto::pipeline::Resources;
use rustix::{
    io::Errno,
    process::{Resource, Rlimit, getrlimit, setrlimit},
    system::uname,
};

/// Extra processes and threads allowed, for the launcher and so that the watchdog can see the excess.
pub(in crate::sandbox) const SPARE_PROCESSES: u64 = 500;
/// Extra file size allowed beyond the disk limit, in MiB.
pub(in crate::sandbox) const SPARE_DISK_MB: u64 = 1024;

/// Sets the limits for this process and its descendants. Returns a warning if one cannot be enforced.
pub(super) fn set(resources: &Resources, is_init: bool) -> Result<Option<String>, Errno> {
    lower(Resource::Core, 0)?;
    lower(Resource::Nofile, resources.files.into())?;
    lower(Resource::Fsize, resources.disk_mb.saturating_add(SPARE_DISK_MB).saturating_mul(1 << 20))?;
    lower(Resource::Cpu, resources.cpu_s.saturating_add(2))?;
    // Only a lower soft limit sends SIGXCPU, which tells the reason. The hard limit sends SIGKILL.
    let cpu = getrlimit(Resource::Cpu);
    setrlimit(Resource::Cpu, Rlimit { current: cpu.maximum.map(|seconds| seconds.saturating_sub(1)), ..cpu })?;
    // Otherwise the limit would count all processes of the node's user.
    if is_init && counts_by_namespace(&uname().release().to_string_lossy()) {
        lower(Resource::Nproc, u64::from(resources.processes) + SPARE_PROCESSES)?;
        return Ok(None);
    }
    Ok(Some("the number of a program's processes is monitored, but not limited by the kernel".to_owned()))
}

/// A limit is never raised.
fn lower(resource: Resource, to: u64) -> Result<(), Errno> {
    let to = getrlimit(resource).maximum.map_or(to, |maximum| maximum.min(to));
    setrlimit(resource, Rlimit { current: Some(to), maximum: Some(to) })
}

/// Since Linux 5.14 the processes of a user are counted in each user namespace.
fn counts_by_namespace(release: &str) -> bool {
    let mut numbers = release.split(|char: char| !char.is_ascii_digit()).map(|number| number.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0)) >= (5_u32, 14_u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_compared_by_their_numbers() {
        assert!(counts_by_namespace("6.1.0-18-amd64") && counts_by_namespace("5.14.0-427.el9.x86_64"));
        assert!(!counts_by_namespace("5.4.0-150-generic") && !counts_by_namespace("4.18") && !counts_by_namespace(""));
    }
}
