//! A seccomp filter for system calls that analyses do not need and that sandbox escapes commonly use.

use seccompiler::{BpfMap, apply_filter, compile_from_json, sock_filter};
use serde_json::{Value, json};
use std::{env::consts::ARCH, io};

/// These fail with `EPERM`.
const DENIED: &[&str] = &[
    // Mounts and namespaces.
    "mount",
    "umount2",
    "pivot_root",
    "chroot",
    "move_mount",
    "open_tree",
    "fsopen",
    "fsconfig",
    "fsmount",
    "fspick",
    "mount_setattr",
    "setns",
    "unshare",
    // Other processes.
    "ptrace",
    "process_vm_readv",
    "process_vm_writev",
    "process_madvise",
    "pidfd_getfd",
    "kcmp",
    // Kernel internals.
    "bpf",
    "perf_event_open",
    "userfaultfd",
    "keyctl",
    "add_key",
    "request_key",
    "kexec_load",
    "kexec_file_load",
    "init_module",
    "finit_module",
    "delete_module",
    "syslog",
    "lookup_dcookie",
    "open_by_handle_at",
    "fanotify_init",
    // System administration.
    "reboot",
    "swapon",
    "swapoff",
    "acct",
    "quotactl",
    "quotactl_fd",
    "settimeofday",
    "clock_settime",
    "vhangup",
    "nfsservctl",
];

/// These fail with `ENOSYS`, so that programs fall back to other calls. Filters cannot inspect the flags of `clone3`.
const ABSENT: &[&str] = &["clone3", "io_uring_setup", "io_uring_enter", "io_uring_register"];

/// Flags of `clone` that create namespaces (linux/sched.h).
const NEW_NAMESPACES: &[u64] =
    &[0x0002_0000, 0x0200_0000, 0x0400_0000, 0x0800_0000, 0x1000_0000, 0x2000_0000, 0x4000_0000];
/// `AF_UNIX`, always allowed.
const UNIX_SOCKETS: u64 = 1;
/// `AF_INET` and `AF_INET6`, allowed only with a private loopback.
const IP_SOCKETS: [u64; 2] = [2, 10];
/// `TIOCSTI` and `TIOCLINUX`, which inject terminal input.
const TERMINAL_INJECTION: &[u64] = &[0x5412, 0x541c];

const EPERM: u32 = 1;
const ENOSYS: u32 = 38;

/// Restricts this thread and its descendants.
pub(super) fn restrict(has_loopback: bool) -> io::Result<()> {
    for filter in filters(has_loopback).map_err(io::Error::other)?.values() {
        apply_filter(filter).map_err(io::Error::other)?;
    }
    if ARCH == "x86_64" {
        apply_filter(&X32_FILTER).map_err(io::Error::other)?;
    }
    Ok(())
}

fn filters(has_loopback: bool) -> Result<BpfMap, String> {
    let rule = |name: &&str| json!({"syscall": name});
    let with = |name: &str, index: u8, op: Value, value: u64| json!({"syscall": name, "args": [{"index": index, "type": "dword", "op": op, "val": value}]});
    let mut denied: Vec<Value> = DENIED.iter().map(rule).collect();
    denied.extend(NEW_NAMESPACES.iter().map(|flag| with("clone", 0, json!({"masked_eq": flag}), *flag)));
    let sockets = [UNIX_SOCKETS].into_iter().chain(IP_SOCKETS.into_iter().filter(|_| has_loopback));
    let others = sockets.map(|kind| json!({"index": 0, "type": "dword", "op": "ne", "val": kind}));
    denied.push(json!({"syscall": "socket", "args": others.collect::<Vec<_>>()}));
    denied.extend(TERMINAL_INJECTION.iter().map(|request| with("ioctl", 1, json!("eq"), *request)));
    let absent: Vec<Value> = ABSENT.iter().map(rule).collect();
    let filter = |number: u32, rules: Vec<Value>| json!({"mismatch_action": "allow", "match_action": {"errno": number}, "filter": rules});
    let all = json!({"denied": filter(EPERM, denied), "absent": filter(ENOSYS, absent)});
    let compile = || compile_from_json(all.to_string().as_bytes(), ARCH.try_into()?);
    compile().map_err(|error| error.to_string())
}

/// Blocks x32 calls, which would bypass the filters above: they have the same architecture but numbers from 2³⁰. The
/// program loads the number, allows it if it is lower, and otherwise returns `ENOSYS`.
const X32_FILTER: [sock_filter; 4] = [
    sock_filter { code: 0x20, jt: 0, jf: 0, k: 0 },
    sock_filter { code: 0x35, jt: 1, jf: 0, k: 0x4000_0000 },
    sock_filter { code: 0x06, jt: 0, jf: 0, k: 0x7fff_0000 },
    sock_filter { code: 0x06, jt: 0, jf: 0, k: 0x0005_0000 | ENOSYS },
];

/// Applies the same restrictions to `base`, the container runtime's default allowlist profile.
pub(in crate::sandbox) fn profile(mut base: Value) -> Option<Value> {
    let rules = base.get_mut("syscalls")?.as_array_mut()?;
    for rule in rules.iter_mut() {
        let allows = *rule.get("action")? == "SCMP_ACT_ALLOW";
        let ours = |name: &str| {
            matches!(name, "socket" | "clone") || (allows && (DENIED.contains(&name) || ABSENT.contains(&name)))
        };
        rule.get_mut("names")?.as_array_mut()?.retain(|name| !name.as_str().is_some_and(ours));
    }
    rules.retain(|rule| rule["names"].as_array().is_some_and(|names| !names.is_empty()));
    let allowed = |name: &str, op: &str, value: u64, second: u64| {
        let argument = json!({"index": 0, "value": value, "valueTwo": second, "op": op});
        json!({"names": [name], "action": "SCMP_ACT_ALLOW", "args": [argument]})
    };
    rules.extend([UNIX_SOCKETS].into_iter().chain(IP_SOCKETS).map(|kind| allowed("socket", "SCMP_CMP_EQ", kind, 0)));
    rules.push(allowed("clone", "SCMP_CMP_MASKED_EQ", NEW_NAMESPACES.iter().sum(), 0));
    Some(base)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_filters_compile() {
        assert!([false, true].into_iter().all(|has_loopback| filters(has_loopback).unwrap().len() == 2));
    }

    #[test]
    fn denied_calls_are_removed_from_the_container_profile() {
        let rule = |names: Value, action: &str| json!({"names": names, "action": action, "args": []});
        let base = json!({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": [
            rule(json!(["read", "mount", "clone", "clone3"]), "SCMP_ACT_ALLOW"),
            rule(json!(["bpf"]), "SCMP_ACT_ERRNO"),
            rule(json!(["socket"]), "SCMP_ACT_ALLOW"),
        ]});
        let profile = profile(base).unwrap();
        let names: Vec<_> = profile["syscalls"].as_array().unwrap().iter().map(|rule| rule["names"].clone()).collect();
        let socket = || json!(["socket"]);
        assert_eq!(names, [json!(["read"]), json!(["bpf"]), socket(), socket(), socket(), json!(["clone"])]);
    }
}
