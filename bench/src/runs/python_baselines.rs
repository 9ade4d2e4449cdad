//! The Python baselines: their environment and their scripts, which time themselves.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde::de::DeserializeOwned;

use crate::process::Process;
use crate::report::note;

/// PyPI dependencies, pinned so that results stay comparable.
const PACKAGES: [&str; 7] = [
    "openslide-python==1.4.7",
    "openslide-bin==4.0.1.2",
    "numpy==2.4.6",
    "scikit-image==0.26.0",
    "scipy==1.17.1",
    "celery==5.7.0",
    "redis==8.2.1",
];
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug)]
pub(super) enum Script {
    /// `bench/peers/slide_analyses.py`
    SlideAnalyses,
    /// `bench/peers/task_queue.py`
    TaskQueue,
}

impl Script {
    const ALL: [Self; 2] = [Self::SlideAnalyses, Self::TaskQueue];

    /// Returns the file name and source.
    fn file(self) -> (&'static str, &'static str) {
        match self {
            Self::SlideAnalyses => ("slide_analyses.py", include_str!("../../peers/slide_analyses.py")),
            Self::TaskQueue => ("task_queue.py", include_str!("../../peers/task_queue.py")),
        }
    }
}

/// A Python interpreter with all dependencies.
pub(super) struct Python {
    program: PathBuf,
    folder: PathBuf,
}

impl Python {
    /// Uses the given interpreter or creates a virtual environment in `folder`. If that fails, prints a note and
    /// returns `None`.
    pub(super) async fn find(named: Option<&Path>, folder: &Path) -> anyhow::Result<Option<Self>> {
        let folder = folder.join("peers");
        fs::create_dir_all(&folder)?;
        for (name, text) in Script::ALL.map(Script::file) {
            fs::write(folder.join(name), text)?;
        }
        if let Some(named) = named {
            return Ok(Some(Self { program: named.to_owned(), folder }));
        }
        note("installing the Python peers");
        let environment = folder.join("environment");
        let program = environment.join("bin/python");
        let mut create = Command::new("python3");
        create.args(["-m", "venv"]).arg(&environment);
        let mut install = Command::new(&program);
        install.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]).args(PACKAGES);
        for mut step in [create, install] {
            if let Err(error) = run_command("the installation", &mut step, &folder).await {
                note(&format!("skipping the Python peers: {error:#}"));
                return Ok(None);
            }
        }
        Ok(Some(Self { program, folder }))
    }

    /// Runs a script and parses its JSON output.
    pub(super) async fn run<T: DeserializeOwned>(&self, script: Script, arguments: &[&OsStr]) -> anyhow::Result<T> {
        let (name, _) = script.file();
        let mut command = Command::new(&self.program);
        command.arg(self.folder.join(name)).args(arguments);
        let output = run_command(name, &mut command, &self.folder).await?;
        serde_json::from_str(&output).with_context(|| format!("invalid output from {name}: {output}"))
    }
}

/// Runs a command and returns its standard output. Dropping the future stops the process.
async fn run_command(name: &str, command: &mut Command, folder: &Path) -> anyhow::Result<String> {
    let (stdout, stderr) = (folder.join("stdout"), folder.join("stderr"));
    command.stdin(Stdio::null()).stdout(File::create(&stdout)?).stderr(File::create(&stderr)?);
    let mut process = Process::spawn(name, command)?;
    let status = loop {
        match process.child.try_wait()? {
            Some(status) => break status,
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    };
    ensure!(status.success(), "{name} failed ({status}): {}", fs::read_to_string(&stderr)?.trim_end());
    Ok(fs::read_to_string(&stdout)?)
}
