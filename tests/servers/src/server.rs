//! A coordinator or node that can be killed, and started again with the same address and data.

use crate::{
    ports::free_port,
    process::{Process, signal},
    waiting::saw,
};
use std::{
    env, fs,
    net::TcpListener,
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// It is killed when it is dropped. Changes of its fields apply to later starts.
pub struct Server {
    pub name: String,
    /// `http://`, and the address that it listens on.
    pub url: String,
    pub data_dir: PathBuf,
    /// The folders of a node's further disks.
    pub more_disks: Vec<PathBuf>,
    /// Variables in addition to those of its command.
    pub environment: Vec<(String, String)>,
    /// A socket that is bound to its address, so that no other process takes the port. The next start hands it over.
    pub listener: Option<TcpListener>,
    /// Never run itself: each start takes a copy.
    command: Command,
    log: PathBuf,
    process: Option<Process>,
}

impl Server {
    /// Prepares a server at `HOST:PORT`, with its data and log in `folder`. `command` lacks `--listen` and `--data-dir`.
    pub fn new(command: Command, folder: &Path, name: &str, address: &str) -> Self {
        Self {
            name: name.to_owned(),
            url: format!("http://{address}"),
            data_dir: folder.join(name),
            more_disks: Vec::new(),
            environment: Vec::new(),
            listener: None,
            command,
            log: folder.join(format!("{name}.log")),
            process: None,
        }
    }

    /// Prepares a server on a free port, with an [`isolated_command`]. It ends with the thread that starts it.
    pub fn isolated(program: &Path, folder: &Path, name: &str, arguments: &[&str]) -> Self {
        let mut command = isolated_command(program, folder);
        command.args(arguments).args(["--exit-with-parent", &std::process::id().to_string()]);
        Self::new(command, folder, name, &format!("127.0.0.1:{}", free_port()))
    }

    /// Starts it with the data in its folder, and does not wait for it.
    pub fn start(&mut self) {
        self.process = Some(self.spawn().unwrap());
    }

    /// Starts it, and blocks until it listens.
    ///
    /// # Errors
    /// Returns its log if it does not get that far.
    pub fn start_and_wait(&mut self) -> Result<(), String> {
        let process = self.spawn()?;
        self.process.insert(process).wait_for_log(" is ready at ")
    }

    fn spawn(&mut self) -> Result<Process, String> {
        assert!(self.process.is_none(), "{} is already running", self.name);
        let mut command = copy_of(&self.command);
        command.args(["--listen", self.url.trim_start_matches("http://")]);
        for folder in [&self.data_dir].into_iter().chain(&self.more_disks) {
            command.arg("--data-dir").arg(folder);
        }
        command.envs(self.environment.iter().cloned());
        let input = self.listener.take().map_or_else(Stdio::null, |listener| Stdio::from(OwnedFd::from(listener)));
        Process::start_with_input(&mut command, input, &self.log)
    }

    /// Sends SIGKILL, and blocks until it has exited.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Sends SIGTERM, and blocks until it has exited.
    pub fn stop(&mut self) {
        if let Some(process) = self.process.take() {
            process.stop();
        }
    }

    /// See [`signal`].
    pub fn signal(&self, name: &str) {
        signal(self.id(), name);
    }

    /// The id of its process. Panics if it does not run.
    pub fn id(&self) -> u32 {
        self.process.as_ref().unwrap_or_else(|| panic!("{} does not run", self.name)).id()
    }

    /// Clears the extra environment for later starts.
    pub fn without_environment(&mut self) {
        self.environment.clear();
    }

    /// Replaces the extra environment with one variable for later starts.
    pub fn with_environment(&mut self, name: &str, value: &str) {
        self.environment = vec![(name.to_owned(), value.to_owned())];
    }

    /// Panics if it has exited by itself, so that tests fail without waiting for a timeout.
    pub fn assert_running(&self) {
        assert!(!self.process.as_ref().is_some_and(Process::has_exited), "{} has exited", self.name);
    }

    /// Whether it was started, and neither killed nor seen to have [ended](Self::ended).
    pub fn runs(&self) -> bool {
        self.process.is_some()
    }

    /// Returns the exit code if it has exited.
    pub fn ended(&mut self) -> Option<i32> {
        let status = self.process.as_mut()?.exit_status()?;
        self.process = None;
        status.code()
    }

    /// Resident memory in bytes.
    pub fn memory_bytes(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id())).unwrap();
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        resident.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
    }

    /// Returns what it has written since its first start.
    pub fn log(&self) -> String {
        saw(fs::read_to_string(&self.log).unwrap_or_default())
    }
}

/// Returns a command that runs in `folder`, and sees none of the user's settings. Both paths must be absolute.
pub fn isolated_command(program: &Path, folder: &Path) -> Command {
    let mut command = Command::new(program);
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MICROTOME_")) {
        command.env_remove(name);
    }
    command.current_dir(folder).env("HOME", folder).env_remove("XDG_STATE_HOME").stdin(Stdio::null());
    command
}

fn copy_of(command: &Command) -> Command {
    let mut copy = Command::new(command.get_program());
    copy.args(command.get_args());
    if let Some(folder) = command.get_current_dir() {
        copy.current_dir(folder);
    }
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => copy.env(name, value),
            None => copy.env_remove(name),
        };
    }
    copy
}
