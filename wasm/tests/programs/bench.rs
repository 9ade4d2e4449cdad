//! Test harness that runs modules and captures their output.

use microtome_proto::pipeline::Resources;
use microtome_wasm::{Control, Ended, Engine, Error, Pixels, Place, Refused, Region, Task};
use parking_lot::Mutex;
use std::{
    fs::{self, File},
    path::PathBuf,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};
use tempfile::TempDir;

const LONG: Duration = Duration::from_secs(60);

/// The preopened folders, in descriptor order from 3.
pub(crate) const FOLDERS: [&str; 6] = ["/databases", "/databases/genes", "/inputs", "/outputs", "/pipeline", "/tmp"];
pub(crate) const INPUTS: i32 = 5;
pub(crate) const OUTPUTS: i32 = 6;

pub(crate) struct Bench {
    pub(crate) dir: TempDir,
    pub(crate) slide: Arc<Slide>,
}

#[derive(Debug)]
pub(crate) struct Came {
    pub(crate) ended: Ended,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// A slide of 1000 × 1000 pixels that records progress reports.
#[derive(Debug, Default)]
pub(crate) struct Slide {
    pub(crate) told: Mutex<Vec<(f64, String)>>,
}

impl Slide {
    /// A pixel's colour.
    pub(crate) fn colour(x: i64, y: i64) -> [u8; 3] {
        [200 + (x % 10) as u8, 100 + (y % 10) as u8, 150 + ((x + y) % 20) as u8]
    }
}

impl Pixels for Slide {
    fn slide(&self, input: usize) -> Result<Vec<u8>, Refused> {
        if input == 0 { Ok(br#"{"width":1000,"height":1000}"#.to_vec()) } else { Err(Refused::NoInput) }
    }

    fn region(&self, input: usize, Region { level, x, y, width, height }: Region) -> Result<Vec<u8>, Refused> {
        if input != 0 {
            return Err(Refused::NoInput);
        }
        if level != 0 {
            return Err(Refused::NoRegion);
        }
        let rows = y..y + i64::from(height);
        Ok(rows.flat_map(|y| (x..x + i64::from(width)).flat_map(move |x| Self::colour(x, y))).collect())
    }

    fn progress(&self, fraction: f64, label: &str) {
        self.told.lock().push((fraction, label.to_owned()));
    }
}

impl Bench {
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
    pub(crate) fn task(&self, functions: &str) -> Task {
        let module = format!("(module {}\n(memory (export \"memory\") 2)\n{functions})", include_str!("prelude.wat"));
        self.of(&wat::parse_str(module).unwrap())
    }

    /// The usual task for a module.
    pub(crate) fn of(&self, module: &[u8]) -> Task {
        fs::write(self.path("package/main.wasm"), module).unwrap();
        let place = |name: &str, inside: &str, writable: bool| Place {
            here: self.path(name),
            inside: inside.to_owned(),
            writable,
        };
        Task {
            module: self.path("package/main.wasm"),
            arguments: vec!["main.wasm".to_owned(), "two words".to_owned()],
            environment: vec![("RUN".to_owned(), "r-1".to_owned())],
            places: vec![
                place("package", "/pipeline", false),
                place("slide", "/inputs/slide.svs", false),
                place("genes", "/databases/genes", false),
                place("outputs", "/outputs", true),
                place("tmp", "/tmp", true),
            ],
            own: self.path("own"),
            resources: Resources { time_s: LONG.as_secs(), memory_mb: 20, files: 64, ..Resources::default() },
            stdout: File::create(self.path("stdout")).unwrap(),
            stderr: File::create(self.path("stderr")).unwrap(),
            pixels: Arc::clone(&self.slide) as Arc<dyn Pixels>,
        }
    }

    pub(crate) async fn carry_out(&self, task: Task, control: &Control) -> Result<Came, Error> {
        static ENGINE: LazyLock<Engine> = LazyLock::new(|| Engine::new().unwrap());
        let ended = ENGINE.carry_out(task, control).await?;
        let said = |name: &str| fs::read_to_string(self.path(name)).unwrap();
        Ok(Came { ended, stdout: said("stdout"), stderr: said("stderr") })
    }

    /// Runs the default task.
    pub(crate) async fn run(&self, functions: &str) -> Came {
        self.with(functions, |_| {}).await
    }

    /// Runs the default task as modified by `change`.
    pub(crate) async fn with(&self, functions: &str, change: impl FnOnce(&mut Task)) -> Came {
        let mut task = self.task(functions);
        change(&mut task);
        self.carry_out(task, &Control::default()).await.unwrap()
    }
}

/// Polls until `condition` holds.
pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < LONG, "timed out waiting until {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
