//! Tests that programs cannot escape the sandbox.

use crate::harness::{SandboxHarness, has_python, mount};
use microtome_pipeline::{ProgramExit, mount_names};
use microtome_proto::pipeline::Resources;
use std::{fs, io::Read as _, net::TcpListener, os::unix::net::UnixListener};

#[tokio::test]
async fn it_sees_what_it_is_given_and_nothing_else() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let secret = harness.dir.path().join("secret");
    fs::write(&secret, "of somebody else").unwrap();
    let names = ["../../slide: ä, b\n.svs", "-rf", "x.svs", "x.svs"];
    let database = harness.dir.path().join("database");
    fs::create_dir(&database).unwrap();
    fs::write(database.join("index"), "genes").unwrap();
    let script = format!(
        "cat /pipeline/data /databases/genes/index; ls /databases/more/of; pwd; id -u; ls -A / /etc /inputs /dev/shm /outputs /tmp; \
        cat '{0}' /etc/shadow /root/.profile; ls '{1}' /home /var /sys /boot; env; ls /proc | grep -c '^[0-9]'; exit 0",
        secret.display(),
        harness.dir.path().display()
    );
    let outcome = harness
        .with(&["sh", "-c", &script], |task| {
            task.inputs = names.iter().map(|name| mount(&secret, name).unwrap()).collect();
            task.databases = vec![mount(&database, "genes").unwrap(), mount(&secret, "more/of/it").unwrap()];
        })
        .await;
    assert_eq!(outcome.ended, ProgramExit::Code(0));
    assert!(outcome.stdout.starts_with("of the packagegenesit\n/pipeline\n65534\n"), "{}", outcome.stdout);
    assert!(!outcome.stdout.contains("of somebody else"), "{}", outcome.stdout);
    for name in mount_names(names) {
        assert!(outcome.stdout.lines().any(|line| line == name), "{name}: {}", outcome.stdout);
    }
    // Each missing path causes an error message.
    for missing in ["secret", "/etc/shadow", "/root/.profile", "/home", "/var", "/sys", "/boot"] {
        assert!(outcome.stderr.lines().any(|line| line.contains(missing)), "{missing}: {}", outcome.stderr);
    }
    let variables = ["PATH=", "LANG=", "USER=", "HOME=", "TMPDIR=", "BENCH=", "PWD=", "OLDPWD=", "SHLVL=", "_="];
    let is_known = |line: &str| !line.contains('=') || variables.iter().any(|name| line.starts_with(name));
    assert!(outcome.stdout.lines().all(is_known), "{}", outcome.stdout);
}

#[tokio::test]
async fn it_has_none_of_the_nodes_open_files() {
    let Some(harness) = SandboxHarness::new().await else { return };
    // A descriptor without close-on-exec.
    let secret = fs::File::create(harness.dir.path().join("secret")).unwrap();
    rustix::io::fcntl_setfd(&secret, rustix::io::FdFlags::empty()).unwrap();
    // `ls` itself opens descriptor 3.
    assert_eq!(harness.stdout_of("ls /proc/self/fd").await, "0\n1\n2\n3");
}

#[tokio::test]
async fn it_writes_where_it_may_and_nowhere_else() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let script = "for place in /outputs /tmp /logs /dev/shm /inputs /pipeline /databases / /usr /etc /dev /run /proc/sys/kernel; do \
            (echo x > $place/new) 2> /dev/null && echo $place; \
        done; \
        for file in /pipeline/data /inputs/run.json /etc/passwd /run/microtome/launcher /proc/sys/kernel/core_pattern \
            /proc/sysrq-trigger /proc/1/mem /proc/1/oom_score_adj; do \
            (: >> $file) 2> /dev/null && echo $file; rm -f $file 2> /dev/null && [ ! -e $file ] && [ $file != /proc/sysrq-trigger ] && echo no $file; \
        done; exit 0";
    assert_eq!(harness.stdout_of(script).await, "/outputs\n/tmp\n/logs\n/dev/shm\n==> new <==\nx");
    assert_eq!(fs::read_to_string(harness.outputs().join("new")).unwrap(), "x\n");
}

#[tokio::test]
async fn it_reaches_its_socket_and_no_network() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let network = TcpListener::bind("127.0.0.1:0").unwrap();
    network.set_nonblocking(true).unwrap();
    let port = network.local_addr().unwrap().port();
    let script = format!(
        r#"
import socket
def attempt(what, *arguments):
    try: print(what(*arguments))
    except OSError as error: print(error.strerror)
attempt(socket.create_connection, ("127.0.0.1", {port}))
print(len(open("/proc/net/route").readlines()) - 1, "ways out")
attempt(socket.socket, socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
attempt(socket.socket, socket.AF_PACKET, socket.SOCK_RAW)
attempt(socket.socket, socket.AF_NETLINK, socket.SOCK_RAW)
node = socket.socket(socket.AF_UNIX)
node.connect("/run/microtome/api.sock")
node.send(b"hello")
"#
    );
    let path = harness.dir.path().join("socket");
    let socket = UnixListener::bind(&path).unwrap();
    let command = ["/usr/bin/python3", "-c", &script];
    let outcome = harness.with(&command, |task| task.socket = Some(path)).await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), ""));
    let refusals = ["Connection refused", "0 ways out"].into_iter().chain(["Operation not permitted"; 3]);
    assert_eq!(outcome.stdout, refusals.collect::<Vec<_>>().join("\n"));
    let mut received = String::new();
    socket.accept().unwrap().0.read_to_string(&mut received).unwrap();
    assert_eq!(received, "hello");
    assert!(network.accept().is_err());
}

#[tokio::test]
async fn a_program_cannot_kill_its_launcher() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let script = "kill -9 $PPID; kill -9 1; kill -STOP 1; kill -9 -1 2> /dev/null; echo here";
    // The last one ends the shell's own children, of which it has none.
    assert_eq!(harness.stdout_of(script).await, "here");
    // Limits are still enforced.
    let outcome =
        harness.script("kill -STOP 1; kill -STOP $PPID; sleep 1000", Resources { time_s: 1, ..Resources::default() });
    assert!(matches!(outcome.await.ended, ProgramExit::Limit(_)));
}

#[tokio::test]
async fn dangerous_system_calls_are_blocked() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let script = r#"
import ctypes, errno, os, platform
if platform.machine() != "x86_64": raise SystemExit
libc = ctypes.CDLL(None, use_errno=True)
calls = {
    "ptrace": (101, 16, 1, 0, 0), "mount": (165, b"none", b"/tmp", b"tmpfs", 0, None), "unshare": (272, 0x10000000),
    "clone into a user namespace": (56, 0x10000011, 0, 0, 0, 0), "clone3": (435, 0, 0), "setns": (308, 0, 0),
    "bpf": (321, 0, 0, 0), "keyctl": (250, 0, 0), "userfaultfd": (323, 0), "perf_event_open": (298, 0, 0, 0, 0, 0),
    "io_uring_setup": (425, 1, 0), "kexec_load": (246, 0, 0, 0, 0), "process_vm_readv": (310, 1, 0, 0, 0, 0, 0),
    "open_by_handle_at": (304, 0, 0, 0), "x32 getpid": (0x40000000 + 39,),
}
for name, call in calls.items():
    ctypes.set_errno(0)
    answer = libc.syscall(*call)
    if answer == 0 and name.startswith("clone"): os._exit(0)
    refused = answer == -1 and ctypes.get_errno() in (errno.EPERM, errno.ENOSYS)
    if not refused: print(name, answer, errno.errorcode.get(ctypes.get_errno()))
if os.path.exists("/usr/bin/su") and os.access("/usr/bin/su", os.X_OK):
    if os.system("su -c id root < /dev/null > /dev/null 2>&1") == 0: print("su")
"#;
    let outcome = harness.python(script, Resources::default()).await;
    assert_eq!((outcome.ended, &*outcome.stdout, &*outcome.stderr), (ProgramExit::Code(0), "", ""));
}

#[tokio::test]
async fn ordinary_programs_work() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let script = r#"
import concurrent.futures, multiprocessing, os, pwd, sqlite3, subprocess, tempfile, threading
with multiprocessing.Pool(2) as pool: print(sum(pool.map(abs, range(-100, 0))))
with concurrent.futures.ThreadPoolExecutor(4) as pool: print(sum(pool.map(abs, range(-100, 0))))
print(subprocess.run("echo $((6 * 7)) | cat", shell=True, capture_output=True, text=True).stdout.strip())
print(pwd.getpwuid(os.getuid()).pw_name, os.getcwd(), tempfile.gettempdir())
sqlite3.connect("/tmp/db").execute("create table t (a)")
os.openpty()
"#;
    let outcome = harness.python(script, Resources::default()).await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), ""));
    assert_eq!(outcome.stdout, "5050\n5050\n42\nnobody /pipeline /tmp");
}
