//! Tests containers, with an image built from this machine's shell.

use crate::harness::{SandboxHarness, has_curl, mock_node, mount, until};
use microtome_pipeline::{
    API_PORT, AllowedHosts, ExceededLimit, Log, PROXY_PORT, Package, ProgramControl, ProgramExit, Proxy, SandboxError,
};
use microtome_proto::pipeline::{Kind, Resources};
use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
    thread,
};
use tokio::net::UnixListener;

const PROGRAMS: &[&str] = &["sh", "cat", "sleep", "ls", "head", "id", "unshare"];

/// A program inside the image, as in Pirus packages.
const OF_IMAGE: &str = r#"#!/bin/sh
cat data inputs/slide.svs inputs/config.json db/genes/index
ls /pipeline
echo made > outputs/made
echo "of a tool" > logs/tool.log
[ -z "$NOTIFY_URL" ] || curl -s -X POST -d '{"status": "FINISHING"}' "$NOTIFY_URL"
"#;

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// An OCI archive with a shell, a few programs, and what they need.
fn make_image(dir: &Path, to: &Path) {
    let mut root = tar::Builder::new(File::create(dir.join("root.tar")).unwrap());
    let mut needed: Vec<PathBuf> = Vec::new();
    let mut header = tar::Header::new_gnu();
    header.set_size(OF_IMAGE.len() as u64);
    header.set_mode(0o755);
    root.append_data(&mut header, "pipeline/run/run.sh", OF_IMAGE.as_bytes()).unwrap();
    let curl = ["curl"].iter().filter(|_| has_curl());
    for program in PROGRAMS.iter().chain(curl) {
        let path = output(Command::new("sh").args(["-c", "command -v \"$0\"", program]));
        root.append_path_with_name(fs::canonicalize(&path).unwrap(), format!("bin/{program}")).unwrap();
        let libraries = output(Command::new("ldd").arg(&path));
        needed.extend(libraries.split_whitespace().filter(|word| word.starts_with('/')).map(PathBuf::from));
    }
    needed.sort();
    needed.dedup();
    for library in needed {
        root.append_path_with_name(fs::canonicalize(&library).unwrap(), library.strip_prefix("/").unwrap()).unwrap();
    }
    root.finish().unwrap();
    let podman = |words: &[&str], path: &Path, last: &str| {
        let mut podman = Command::new("podman");
        podman.arg("--root").arg(dir.join("s")).arg("--runroot").arg(dir.join("r"));
        output(podman.args(words).arg(path).args(Some(last).filter(|last| !last.is_empty())))
    };
    // A tag that could belong to another image.
    podman(&["import", "--quiet"], &dir.join("root.tar"), "localhost/somebodys:latest");
    podman(&["save", "--quiet", "--format", "oci-archive", "--output"], to, "localhost/somebodys:latest");
    podman(&["rmi", "--all", "--force"], Path::new("--ignore"), "");
}

/// Removes podman's run root once podman has exited.
async fn tidy(harness: &SandboxHarness) {
    let bound = fs::read(harness.dir.path().join("kept/containers/bound")).unwrap();
    let [_, short]: [String; 2] = serde_json::from_slice(&bound).unwrap();
    let is_at_work = || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let commands = processes.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
        commands.into_iter().any(|command| String::from_utf8_lossy(&command).contains(&short))
    };
    until("podman has finished", || !is_at_work()).await;
    fs::remove_dir_all(short).unwrap();
}

async fn harness() -> Option<SandboxHarness> {
    let harness = SandboxHarness::of(Kind::Container, |settings| settings.podman = "podman".into()).await?;
    let image = harness.dir.path().join("package/image.tar");
    make_image(harness.dir.path(), &image);
    Some(harness)
}

const LOW_LIMITS: Resources =
    Resources { time_s: 60, cpu_s: 60, memory_mb: 100, processes: 40, files: 64, disk_mb: 20 };

#[tokio::test]
async fn containers_have_the_same_layout_and_limits() {
    let Some(harness) = harness().await else { return };
    let slide = harness.dir.path().join("slide");
    fs::write(&slide, "|slide|").unwrap();
    let script = "cat data '/inputs/a b.svs' /inputs/run.json; echo $TOKEN; echo \"$KEY\"; ls /; id -u; echo made > /outputs/made; \
        for place in / /pipeline /inputs /proc/sys/kernel; do (echo > $place/new) 2> /dev/null && echo wrote $place; done; \
        (: >> /proc/sys/kernel/core_pattern) 2> /dev/null && echo wrote core_pattern; \
        unshare --user true 2> /dev/null && echo got out; echo heard >&2; exit 5";
    let outcome = harness
        .with(&["sh", "-c", script], |task| {
            task.inputs = vec![mount(&slide, "a b.svs").unwrap()];
            task.environment.push(("TOKEN".to_owned(), "a=b c".to_owned()));
            task.environment.push(("KEY".to_owned(), "BEGIN\nEND".to_owned()));
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(5), "heard"));
    assert!(outcome.stdout.starts_with("of the package|slide|{}a=b c\nBEGIN\nEND\n"), "{}", outcome.stdout);
    assert!(!outcome.stdout.contains("wrote") && !outcome.stdout.contains("got out"), "{}", outcome.stdout);
    assert_eq!(fs::read_to_string(harness.outputs().join("made")).unwrap(), "made\n");

    for (script, resources, limit) in [
        ("sleep 1000", Resources { time_s: 1, ..LOW_LIMITS }, ExceededLimit::Time(1)),
        ("while :; do :; done", Resources { cpu_s: 1, ..LOW_LIMITS }, ExceededLimit::Cpu(1)),
        ("bomb() { bomb | bomb & }; bomb; sleep 1000", LOW_LIMITS, ExceededLimit::Processes(40)),
        ("cat /dev/zero > /outputs/large", LOW_LIMITS, ExceededLimit::Disk(20)),
        ("a=xxxxxxxxxxxxxxxx; while :; do a=$a$a; done", LOW_LIMITS, ExceededLimit::Memory(100)),
    ] {
        let outcome = harness.script(script, resources).await;
        // Doubling may also exceed the cgroup limit between two checks.
        let is_killed = limit == ExceededLimit::Memory(100) && outcome.ended == ProgramExit::Signal(9);
        assert!(outcome.ended == ProgramExit::Limit(limit) || is_killed, "{script}: {outcome:?}");
    }
    let error = harness.execute(&["nothing"], &ProgramControl::default(), |_| {}).await.unwrap_err();
    assert!(matches!(&error, SandboxError::Program(why) if why.contains("nothing")), "{error}");

    // The archive's own tag does not keep the image alive when the package is removed.
    let images = || {
        let folders =
            ["overlay", "vfs/dir"].map(|folder| harness.dir.path().join("kept/containers/store").join(folder));
        let layers = folders.iter().filter_map(|folder| fs::read_dir(folder).ok()).flatten().flatten();
        layers.filter(|entry| entry.file_name().len() == 64).count()
    };
    assert_eq!(images(), 1);
    harness.sandbox.remove_image(&harness.package.folder.join("image.tar")).await.unwrap();
    assert_eq!(images(), 0);
    tidy(&harness).await;
}

/// Podman was killed while it created the container, which left `conmon` and `runc init` running.
#[tokio::test]
async fn a_container_that_is_stopped_while_it_is_created_leaves_no_process() {
    let Some(harness) = harness().await else { return };
    let start = std::time::Instant::now();
    harness.script("true", LOW_LIMITS).await;
    let loaded = start.elapsed();
    harness.script("true", LOW_LIMITS).await;
    let whole_run = start.elapsed() - loaded;
    for sixths in 1..6 {
        let control = ProgramControl::default();
        let stop = async {
            tokio::time::sleep(whole_run * sixths / 6).await;
            control.stop();
        };
        let (outcome, ()) = tokio::join!(harness.execute(&["sh", "-c", "sleep 1000"], &control, |_| {}), stop);
        assert_eq!(outcome.unwrap().ended, ProgramExit::Stopped);
    }
    tidy(&harness).await;
}

#[tokio::test]
async fn containers_can_be_paused_stopped_and_dropped() {
    let Some(harness) = harness().await else { return };
    let (control, started) = (ProgramControl::default(), harness.outputs().join("begun"));
    let command = ["sh", "-c", "trap '' TERM; sleep 1000 & echo > /outputs/begun; while :; do sleep 1000; done"];
    let controller = async {
        until("it begins", || started.exists()).await;
        control.pause();
        until("it is paused", || harness.running().len() >= 2 && harness.is_paused()).await;
        control.stop();
    };
    let (outcome, ()) = tokio::join!(harness.execute(&command, &control, |_| {}), controller);
    assert_eq!(outcome.unwrap().ended, ProgramExit::Stopped);

    fs::remove_file(&started).unwrap();
    let control = ProgramControl::default();
    tokio::select! {
        came = harness.execute(&command, &control, |_| {}) => panic!("{came:?}"),
        () = until("it begins", || started.exists()) => {}
    }
    until("it is ended", || harness.running().is_empty()).await;
    tidy(&harness).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn containers_reach_only_granted_hosts() {
    let Some(harness) = harness().await else { return };
    if !has_curl() {
        return;
    }
    let [host, other] = [(), ()].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [at, other_at] = [&host, &other].map(|host| format!("localhost:{}", host.local_addr().unwrap().port()));
    thread::spawn(move || {
        let (mut program, mut request) = (host.accept().unwrap().0, [0; 4096]);
        assert!(program.read(&mut request).unwrap() > 0);
        program.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n").unwrap();
    });
    let (socket, hosts) = (harness.dir.path().join("proxy"), vec![at.parse().unwrap()]);
    let log = Log::create(&harness.dir.path().join("network")).unwrap();
    let allowed = AllowedHosts { named: hosts.clone(), hosts };
    let _proxy = Proxy::serve(UnixListener::bind(&socket).unwrap(), allowed, None, log);
    let script = format!(
        "curl -s http://{at}/; curl -s -o /dev/null -w '%{{http_code}}' http://{other_at}/; unset http_proxy; \
         curl -s http://{at}/ || echo no network"
    );
    let outcome = harness
        .with(&["sh", "-c", &script], |task| {
            task.proxy = Some(socket);
            task.environment.push(("http_proxy".to_owned(), format!("http://127.0.0.1:{PROXY_PORT}")));
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stdout, &*outcome.stderr), (ProgramExit::Code(0), "hello\n403no network", ""));
    tidy(&harness).await;
}

/// In Pirus packages, the image's program and the working folders are all below `/pipeline`.
#[tokio::test]
async fn an_image_keeps_its_own_pipeline_folder() {
    let Some(mut harness) = harness().await else { return };
    let folder = harness.package.folder.clone();
    let paths = "\n[paths]\ninputs = '/pipeline/inputs'\noutputs = '/pipeline/outputs'\nlogs = '/pipeline/logs'\ndatabases = '/pipeline/db'\n";
    let manifest = fs::read_to_string(folder.join("pipeline.toml")).unwrap() + paths;
    fs::write(folder.join("pipeline.toml"), manifest).unwrap();
    harness.package = Package::open(&folder).unwrap();
    let file = harness.dir.path().join("file");
    fs::write(&file, "|file|").unwrap();
    let socket = harness.dir.path().join("socket");
    let requests = mock_node(&socket);
    let outcome = harness
        .with(&["/pipeline/run/run.sh"], |task| {
            task.inputs = vec![mount(&file, "slide.svs").unwrap()];
            task.databases = vec![mount(&file, "genes/index").unwrap()];
            task.config_json = Some(b"{config}".to_vec());
            task.socket = Some(socket);
            if has_curl() {
                task.environment.push(("NOTIFY_URL".to_owned(), format!("http://127.0.0.1:{API_PORT}/notify/x")));
            }
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), ""));
    let listed = "data\ndb\nimage.tar\ninputs\nlogs\noutputs\npipeline.toml\nrun\n";
    assert_eq!(outcome.stdout, format!("of the package|file|{{config}}|file|{listed}==> tool.log <==\nof a tool"));
    assert_eq!(fs::read_to_string(harness.outputs().join("made")).unwrap(), "made\n");
    if has_curl() {
        let request = requests.recv().unwrap();
        assert!(request.starts_with("POST /notify/x ") && request.ends_with(r#"{"status": "FINISHING"}"#), "{request}");
    }
    tidy(&harness).await;
}
