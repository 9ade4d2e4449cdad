//! Test harness that runs programs, captures their output and checks for leftover processes.

use microtome_pipeline::{
    Log, Mount, Package, ProgramControl, ProgramExit, Sandbox, SandboxError, SandboxSettings, SandboxTask, remove_tree,
};
use microtome_proto::pipeline::{Kind, Resources};
use std::{
    fs,
    io::{self, Read as _, Write as _},
    os::unix::net::UnixListener,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, channel},
    },
    thread,
    time::Duration,
};
use tempfile::TempDir;
use test_requirements::{has_program, skip};
use test_servers::{eventually, saw};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct SandboxHarness {
    pub(crate) dir: TempDir,
    pub(crate) sandbox: Sandbox,
    pub(crate) package: Package,
    /// Environment variable that marks this harness's processes.
    mark: String,
}

#[derive(Debug)]
pub(crate) struct ProgramOutput {
    pub(crate) ended: ProgramExit,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

pub(crate) fn settings(dir: &Path) -> SandboxSettings {
    // Probing podman takes a second, and few tests need it.
    SandboxSettings {
        podman: "/no/podman".into(),
        ..SandboxSettings::new(env!("CARGO_BIN_EXE_microtome").into(), dir.join("kept"))
    }
}

impl SandboxHarness {
    /// Returns `None` if this machine cannot run programs of this kind.
    pub(crate) async fn of(kind: Kind, change: impl FnOnce(&mut SandboxSettings)) -> Option<Self> {
        static BENCHES: AtomicU64 = AtomicU64::new(0);
        let dir = tempfile::tempdir().unwrap();
        let mut settings = settings(dir.path());
        change(&mut settings);
        let sandbox = Sandbox::probe(&settings).await;
        if let Err(reason) = sandbox.check_support(kind) {
            skip(&format!("a sandbox ({reason})"));
            return None;
        }
        let (package, image) =
            (dir.path().join("package"), if kind == Kind::Container { "image = 'image.tar'" } else { "" });
        fs::create_dir(&package).unwrap();
        fs::write(package.join("data"), "of the package").unwrap();
        fs::write(package.join("image.tar"), "").unwrap();
        // The module file must exist.
        let program = if kind == Kind::Wasm { "data" } else { "sh" };
        let kind = serde_json::to_value(kind).unwrap();
        let manifest = format!(
            "name = 'bad'\nversion = '1.0.0'\ndescription = ''\nkind = {kind}\ncommand = ['{program}']\n{image}"
        );
        fs::write(package.join("pipeline.toml"), manifest).unwrap();
        let package = Package::open(&package).unwrap();
        let mark = format!("BENCH={}-{}", std::process::id(), BENCHES.fetch_add(1, Ordering::Relaxed));
        Some(Self { dir, sandbox, package, mark })
    }

    pub(crate) async fn new() -> Option<Self> {
        Self::of(Kind::Process, |_| {}).await
    }

    pub(crate) fn work(&self) -> PathBuf {
        self.dir.path().join("work")
    }

    pub(crate) fn outputs(&self) -> PathBuf {
        self.work().join("outputs")
    }

    /// Runs the default task as modified by `change`, and checks that no process is left.
    pub(crate) async fn execute(
        &self,
        command: &[&str],
        control: &ProgramControl,
        change: impl FnOnce(&mut SandboxTask<'_>),
    ) -> Result<ProgramOutput, SandboxError> {
        let work = self.work();
        remove_tree(&work).unwrap();
        fs::create_dir(&work).unwrap();
        let log = |name: &str| Log::create(&self.dir.path().join(name)).unwrap();
        let command: Vec<String> = command.iter().copied().map(str::to_owned).collect();
        let (name, value) = self.mark.split_once('=').unwrap();
        let mut task = SandboxTask {
            package: &self.package,
            command: &command,
            inputs: Vec::new(),
            databases: Vec::new(),
            layer: None,
            extra_mounts: Vec::new(),
            gpus: Default::default(),
            slurm_job: None,
            work: &work,
            run_json: b"{}".to_vec(),
            config_json: None,
            environment: vec![(name.to_owned(), value.to_owned())],
            socket: None,
            proxy: None,
            pixels: Arc::new(()),
            resources: Resources { time_s: TIMEOUT.as_secs(), ..Resources::default() },
            stdout: log("stdout"),
            stderr: log("stderr"),
        };
        change(&mut task);
        let (stdout, stderr) = (task.stdout.clone(), task.stderr.clone());
        let ended = assert_send(self.sandbox.execute(task, control)).await;
        assert_eq!(self.running(), [0; 0], "something still runs");
        let text = |log: &Log| String::from_utf8_lossy(&all(log)).trim().to_owned();
        ended.map(|ended| ProgramOutput { ended, stdout: text(&stdout), stderr: text(&stderr) })
    }

    /// Like `execute`, without a control handle. Panics if the program cannot be started.
    pub(crate) async fn with(&self, command: &[&str], change: impl FnOnce(&mut SandboxTask<'_>)) -> ProgramOutput {
        self.execute(command, &ProgramControl::default(), change).await.unwrap()
    }

    /// Runs a shell script.
    pub(crate) async fn script(&self, script: &str, resources: Resources) -> ProgramOutput {
        self.with(&["sh", "-c", script], |task| task.resources = resources).await
    }

    /// Runs a script that must succeed, and returns its output.
    pub(crate) async fn stdout_of(&self, script: &str) -> String {
        let outcome = self.script(script, Resources::default()).await;
        assert_eq!(outcome.ended, ProgramExit::Code(0), "{outcome:?}");
        outcome.stdout
    }

    /// Runs a Python script.
    pub(crate) async fn python(&self, script: &str, resources: Resources) -> ProgramOutput {
        self.with(&["/usr/bin/python3", "-c", script], |task| task.resources = resources).await
    }

    /// Returns this harness's live processes.
    pub(crate) fn running(&self) -> Vec<i32> {
        let processes =
            fs::read_dir("/proc").unwrap().flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        let ours = |pid: &i32| {
            let variables = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
            variables.split(|byte| *byte == 0).any(|variable| variable == self.mark.as_bytes())
        };
        saw(processes.filter(ours).collect())
    }

    /// Whether every process is stopped, or waits in `vfork` for a stopped child.
    pub(crate) fn is_paused(&self) -> bool {
        let is_paused = |pid: &i32| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            stat.rsplit_once(')').is_some_and(|(_, rest)| rest.starts_with(" T") || rest.starts_with(" D"))
        };
        self.running().iter().all(is_paused)
    }
}

pub(crate) fn has_python() -> bool {
    has_program("/usr/bin/python3")
}

pub(crate) fn has_curl() -> bool {
    has_program("/usr/bin/curl")
}

/// A mock node socket that responds with 204 and passes on each request.
pub(crate) fn mock_node(path: &Path) -> Receiver<String> {
    let (socket, (sender, requests)) = (UnixListener::bind(path).unwrap(), channel());
    thread::spawn(move || {
        for program in socket.incoming() {
            let (mut program, mut request) = (program.unwrap(), [0; 4096]);
            let len = program.read(&mut request).unwrap();
            program.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").unwrap();
            sender.send(String::from_utf8_lossy(&request[..len]).into_owned()).unwrap();
        }
    });
    requests
}

/// Asserts that the future is `Send`, as nodes require.
fn assert_send<T: Send>(future: T) -> T {
    future
}

/// Reads a whole log.
pub(crate) fn all(log: &Log) -> Vec<u8> {
    let (mut bytes, mut offset) = (Vec::new(), 0);
    loop {
        let piece = log.read_from(offset).unwrap();
        if piece.bytes.is_empty() {
            return bytes;
        }
        bytes.extend(piece.bytes);
        offset = piece.next;
    }
}

/// Polls until `condition` holds.
pub(crate) async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    eventually(what, || std::future::ready(condition().then_some(()))).await;
}

pub(crate) fn mount(from: &Path, name: &str) -> io::Result<Mount> {
    Ok(Mount { from: fs::canonicalize(from)?, name: name.to_owned() })
}
