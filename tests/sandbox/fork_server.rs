//! Tests that a fork server creates the same sandbox as bubblewrap.

use crate::harness::{SandboxHarness, mount, until};
use microtome_pipeline::{ExtraMount, ProgramControl, ProgramExit};
use microtome_proto::pipeline::Kind;
use rustix::{
    fs::{StatVfsMountFlags, statvfs},
    process::{Pid, Signal, kill_process},
};
use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
};
use test_requirements::skip;

const NAMESPACES: [&str; 7] = ["cgroup", "ipc", "mnt", "net", "pid", "user", "uts"];

/// Returns `None` if this machine needs bubblewrap for every sandbox.
async fn forking() -> Option<SandboxHarness> {
    let harness = SandboxHarness::new().await?;
    // Ubuntu lets only some programs create user namespaces.
    let is_restricted = fs::read("/proc/sys/kernel/apparmor_restrict_unprivileged_userns").is_ok_and(|is| is != b"0\n");
    if is_restricted {
        skip("user namespaces that AppArmor does not restrict");
        return None;
    }
    assert!(harness.stdout_of("cat /proc/1/cmdline").await.contains("fork-server"));
    Some(harness)
}

/// Returns the pid of the fork server, as the parent of a program's launcher.
async fn server_pid(harness: &SandboxHarness) -> i32 {
    let parent = |pid: i32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok()).unwrap()
    };
    let control = ProgramControl::default();
    let find = async {
        until("it runs", || !harness.running().is_empty()).await;
        let pid = parent(parent(harness.running()[0]));
        control.stop();
        pid
    };
    tokio::join!(harness.execute(&["sleep", "1000"], &control, |_| {}), find).1
}

fn has_ended(pid: i32) -> bool {
    !fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

/// Returns the pid of the server's only child, after those of earlier runs are reaped.
async fn spare_launcher(server: i32) -> i32 {
    let only_child = || {
        let children = fs::read_to_string(format!("/proc/{server}/task/{server}/children")).unwrap();
        children.trim().parse().ok().filter(|child| !has_ended(*child))
    };
    until("only the spare launcher is left", || only_child().is_some()).await;
    only_child().unwrap()
}

async fn kill_spare_launcher(server: i32) {
    let spare = spare_launcher(server).await;
    kill_process(Pid::from_raw(spare).unwrap(), Signal::KILL).unwrap();
    until("the spare launcher has ended", || has_ended(spare)).await;
}

#[tokio::test]
async fn a_program_sees_the_same_as_in_bubblewrap() {
    let Some(forked) = forking().await else { return };
    let reference = SandboxHarness::of(Kind::Process, |settings| settings.bubblewrap_only = true).await.unwrap();
    assert!(!reference.stdout_of("cat /proc/1/cmdline").await.contains("fork-server"));
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("shared")).unwrap();
    fs::write(folder.path().join("input"), "bytes").unwrap();
    // bubblewrap mounts the three files in /etc that the fork server writes, and takes /proc/sys from the host.
    let script = r#"
        cut -d' ' -f5,6 /proc/self/mountinfo | grep -Ev '^/etc/(hosts|passwd|group) ' | sed '/^.proc.sys /s/,noexec//'
        find / \( -path /usr -o -path /proc -o -path '/etc/*/*' \) -prune -o -printf '%p %y %l %U %G\n'
        cat /etc/hosts /etc/passwd /etc/group /proc/self/setgroups /proc/self/limits /proc/net/if_inet6 /proc/self/oom_score_adj
        grep -E '^(Cap|NoNewPrivs|Seccomp|Uid|Gid|Groups|Umask|NSsid|SigBlk|SigIgn)' /proc/self/status
        grep -E '^(Cap|NoNewPrivs|Uid|Gid)' /proc/1/status | sed 's/^/launcher /'
        cut -d: -f3 /proc/self/cgroup; cut -d: -f1 /proc/net/dev; uname -n; nice; ls /proc/self/fd
        ls /proc/1/root/ /proc/1/cwd/ /proc/1/fd/ 2>&1; cat /proc/1/exe /proc/1/environ 2>&1 | head -c 200
    "#;
    let (command, mut seen) = (["sh", "-c", script], Vec::new());
    for harness in [forked, reference] {
        let outcome = harness.with(&command, |task| {
            task.inputs = vec![mount(&folder.path().join("input"), "a b.svs").unwrap()];
            task.databases = vec![mount(folder.path(), "genes/index").unwrap()];
            let extra = |from: &str, at: &str, is_writable| ExtraMount {
                from: folder.path().join(from),
                at: at.to_owned(),
                is_writable,
            };
            task.extra_mounts = vec![extra("shared", "/data", true), extra("input", "/data/in/file", false)];
        });
        let outcome = outcome.await;
        assert_eq!(outcome.ended, ProgramExit::Code(0), "{outcome:?}");
        seen.push(outcome.stdout.lines().map(str::to_owned).collect::<BTreeSet<_>>());
    }
    assert!(seen[0].iter().any(|line| line.starts_with("/data/in/file ro,nosuid,nodev")), "{:?}", seen[0]);
    let only_in = |first: usize, second: usize| Vec::from_iter(seen[first].difference(&seen[second]));
    assert_eq!((only_in(0, 1), only_in(1, 0)), (Vec::new(), Vec::new()));
}

#[tokio::test]
async fn a_program_shares_no_namespace_with_the_node_or_the_server() {
    let Some(harness) = forking().await else { return };
    let (server, inside) = (server_pid(&harness).await, harness.stdout_of("readlink /proc/self/ns/*").await);
    for (name, process) in NAMESPACES.iter().flat_map(|name| [(name, "self".to_owned()), (name, server.to_string())]) {
        let outside = fs::read_link(format!("/proc/{process}/ns/{name}")).unwrap();
        assert!(inside.contains(&format!("{name}:[")) && !inside.contains(outside.to_str().unwrap()), "{name}");
    }
}

#[tokio::test]
async fn a_symlink_does_not_lead_a_mount_point_to_the_host() {
    let Some(harness) = forking().await else { return };
    let [shared, outside] = ["shared", "outside"].map(|name| harness.dir.path().join(name));
    [&shared, &outside].iter().for_each(|folder| fs::create_dir(folder).unwrap());
    symlink(&outside, shared.join("absolute")).unwrap();
    symlink(format!("../../..{}", outside.display()), shared.join("relative")).unwrap();
    let control = ProgramControl::default();
    for link in ["absolute", "relative"] {
        let outcome = harness.execute(&["true"], &control, |task| {
            let nested = format!("/data/{link}/new");
            task.extra_mounts = vec![
                ExtraMount { from: shared.clone(), at: "/data".to_owned(), is_writable: true },
                ExtraMount { from: harness.package.folder.clone(), at: nested, is_writable: false },
            ];
        });
        let error = outcome.await.unwrap_err().to_string();
        assert!(error.contains(&format!("cannot create /data/{link}/new in the sandbox")), "{error}");
    }
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}

#[tokio::test]
async fn the_server_has_a_read_only_binary_is_replaced_and_ends_with_its_node() {
    let Some(harness) = forking().await else { return };
    let first = server_pid(&harness).await;
    assert!(statvfs(format!("/proc/{first}/exe")).unwrap().f_flag.contains(StatVfsMountFlags::RDONLY));
    kill_spare_launcher(first).await;

    let bubblewrap =
        fs::read_to_string(format!("/proc/{first}/stat")).unwrap().split(' ').nth(3).unwrap().parse().unwrap();
    kill_process(Pid::from_raw(first).unwrap(), Signal::KILL).unwrap();
    until("it has ended", || has_ended(first) && has_ended(bubblewrap)).await;
    let second = server_pid(&harness).await;
    assert_ne!(second, first);
    let spare = spare_launcher(second).await;
    drop(harness);
    until("the second and its spare launcher have ended", || has_ended(second) && has_ended(spare)).await;
}

#[tokio::test]
async fn a_run_uses_the_spare_launcher_unless_it_was_killed() {
    let Some(harness) = forking().await else { return };
    let server = server_pid(&harness).await;
    let namespace = fs::read_link(format!("/proc/{}/ns/pid", spare_launcher(server).await)).unwrap();
    assert_eq!(harness.stdout_of("readlink /proc/self/ns/pid").await.trim(), namespace.to_str().unwrap());
    kill_spare_launcher(server).await;
    assert_eq!(harness.stdout_of("printf started").await, "started");
}

#[tokio::test]
async fn a_script_without_an_interpreter_line_is_found_in_the_path() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let script = harness.package.folder.join("greet");
    fs::write(&script, "printf hello").unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    let outcome = harness.with(&["greet"], |task| task.environment = vec![("PATH".to_owned(), "/pipeline".to_owned())]);
    assert_eq!(outcome.await.stdout, "hello");
}

#[tokio::test]
async fn the_most_inputs_are_mounted() {
    let Some(harness) = forking().await else { return };
    let input = harness.package.folder.join("data");
    let inputs = (0..2000).map(|number| mount(&input, &number.to_string()).unwrap()).collect();
    let outcome =
        harness.with(&["sh", "-c", "ls /inputs | wc -l; cat /inputs/1999"], |task| task.inputs = inputs).await;
    assert_eq!(outcome.stdout, "2001\nof the package");
}
