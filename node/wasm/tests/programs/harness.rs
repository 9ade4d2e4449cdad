//! Test harness that runs modules and captures their output.

use microtome_proto::pipeline::Resources;
use microtome_wasm::{Engine, Error, ModuleExit, ModuleMount, ModuleTask, Pixels, PixelsError, ProgramControl, Region};
use parking_lot::Mutex;
use std::{
    fs::{self, File},
    path::PathBuf,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The preopened folders, in descriptor order from 3.
pub(crate) const FOLDERS: [&str; 6] = ["/databases", "/databases/genes", "/inputs", "/outputs", "/pipeline", "/tmp"];
pub(crate) const INPUTS: i32 = 5;
pub(crate) const OUTPUTS: i32 = 6;

pub(crate) struct ModuleHarness {
    pub(crate) dir: TempDir,
    pub(crate) slide: Arc<MockSlide>,
}

#[derive(Debug)]
pub(crate) struct ModuleOutput {
    pub(crate) ended: ModuleExit,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// A slide of 1000 × 1000 pixels that records progress reports.
#[derive(Debug, Default)]
pub(crate) struct MockSlide {
    pub(crate) reports: Mutex<Vec<(f64, String)>>,
}

impl MockSlide {
    /// A pixel's colour.
    pub(crate) fn colour(x: i64, y: i64) -> [u8; 3] {
        [200 + (x % 10) as u8, 100 + (y % 10) as u8, 150 + ((x + y) % 20) as u8]
    }
}

impl Pixels for MockSlide {
    fn slide(&self, input: usize) -> Result<Vec<u8>, PixelsError> {
        if input == 0 { Ok(br#"{"width":1000,"height":1000}"#.to_vec()) } else { Err(PixelsError::NoInput) }
    }

    fn region(&self, input: usize, Region { level, x, y, width, height }: Region) -> Result<Vec<u8>, PixelsError> {
        if input != 0 {
            return Err(PixelsError::NoInput);
        }
        if level != 0 {
            return Err(PixelsError::NoRegion);
        }
        let rows = y..y + i64::from(height);
        Ok(rows.flat_map(|y| (x..x + i64::from(width)).flat_map(move |x| Self::colour(x, y))).collect())
    }

    fn progress(&self, fraction: f64, label: &str) {
        self.reports.lock().push((fraction, label.to_owned()));
    }
}

impl ModuleHarness {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        for folder in ["genes", "outputs", "package", "tmp", "own"] {
            fs::create_dir(dir.path().join(folder)).unwrap();
        }
        for (name, text) in [("secret", "of somebody else"), ("slide", "a slide"), ("genes/index", "genes")] {
            fs::write(dir.path().join(name), text).unwrap();
        }
        Self { dir, slide: Arc::default() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The usual task for a module of these functions.
    pub(crate) fn task(&self, functions: &str) -> ModuleTask {
        let module = format!("(module {}\n(memory (export \"memory\") 2)\n{functions})", include_str!("prelude.wat"));
        self.of(&wat::parse_str(module).unwrap())
    }

    /// The usual task for a module.
    pub(crate) fn of(&self, module: &[u8]) -> ModuleTask {
        fs::write(self.path("package/main.wasm"), module).unwrap();
        let mount = |name: &str, inside: &str, writable: bool| ModuleMount {
            host: self.path(name),
            guest: inside.to_owned(),
            writable,
        };
        ModuleTask {
            module: self.path("package/main.wasm"),
            arguments: vec!["main.wasm".to_owned(), "two words".to_owned()],
            environment: vec![("RUN".to_owned(), "r-1".to_owned())],
            mounts: vec![
                mount("package", "/pipeline", false),
                mount("slide", "/inputs/slide.svs", false),
                mount("genes", "/databases/genes", false),
                mount("outputs", "/outputs", true),
                mount("tmp", "/tmp", true),
            ],
            scratch: self.path("own"),
            resources: Resources { time_s: TIMEOUT.as_secs(), memory_mb: 20, files: 64, ..Resources::default() },
            stdout: File::create(self.path("stdout")).unwrap(),
            stderr: File::create(self.path("stderr")).unwrap(),
            pixels: Arc::clone(&self.slide) as Arc<dyn Pixels>,
        }
    }

    pub(crate) async fn execute(&self, task: ModuleTask, control: &ProgramControl) -> Result<ModuleOutput, Error> {
        static ENGINE: LazyLock<Engine> = LazyLock::new(|| Engine::new().unwrap());
        let ended = ENGINE.execute(task, control).await?;
        let read = |name: &str| fs::read_to_string(self.path(name)).unwrap();
        Ok(ModuleOutput { ended, stdout: read("stdout"), stderr: read("stderr") })
    }

    /// Runs the default task.
    pub(crate) async fn run(&self, functions: &str) -> ModuleOutput {
        self.with(functions, |_| {}).await
    }

    /// Runs the default task as modified by `change`.
    pub(crate) async fn with(&self, functions: &str, change: impl FnOnce(&mut ModuleTask)) -> ModuleOutput {
        let mut task = self.task(functions);
        change(&mut task);
        self.execute(task, &ProgramControl::default()).await.unwrap()
    }
}

/// Polls until `condition` holds.
pub(crate) async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < TIMEOUT, "timed out waiting until {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
