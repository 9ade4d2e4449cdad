//! Builds the layer of a pipeline: a Python or conda environment that works at `/environment` on any node.
//!
//! It is built on the installer's machine, so nodes need no access to package indexes and run no build scripts.

mod archive;
mod source_hash;

pub use source_hash::source_hash;

use crate::{Package, PackageError};
use microtome_proto::pipeline::{ENVIRONMENT, EnvironmentFormat};
use std::{
    io::{self, BufRead as _, BufReader, ErrorKind},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Used with `requirements.txt`, unless the package has a [`PYTHON_VERSION_FILE`].
const PYTHON_DEFAULT: &str = "3.12";
pub(crate) const PYTHON_VERSION_FILE: &str = ".python-version";

/// Returns the file to upload as a package's layer. Unless it is an image, it is packed from
/// [`Package::build_environment`], which gets `work` and `report`. Blocks.
///
/// # Errors
/// Fails if the package names no environment, or a build step fails.
pub fn build_layer(package: &Package, work: &Path, report: impl Fn(&str)) -> Result<PathBuf, PackageError> {
    let (name, format) = environment_of(package)?;
    let file = std::path::absolute(package.folder.join(name)).map_err(PackageError::io(&package.folder))?;
    if format == EnvironmentFormat::Image {
        return Ok(file);
    }
    let prefix = package.build_environment(work, &report)?;
    report("packing the environment");
    if prefix.join("bin/python").exists() {
        // A layer is read-only and has no file times, so ordinary byte code would be compiled again by every run.
        let mut compile = python(&prefix, package);
        compile.args([
            "compileall",
            "-qqf",
            "-j0",
            "--invalidation-mode=unchecked-hash",
            "-x",
            "/(tests?|python3[.]1)/",
        ]);
        // Some packages contain files that do not compile.
        let _ =
            compile.arg(prefix.join("lib")).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
    }
    let layer = work.join(format!("{}-environment.tar.gz", package.manifest.name));
    archive::write(&prefix, &layer).map_err(PackageError::io(&layer))?;
    Ok(layer)
}

impl Package {
    /// Builds the Python or conda environment below `work`, and returns its folder. One that an earlier call has built
    /// there is kept. `report` gets each step, and each line that the build tools print. Blocks.
    ///
    /// # Errors
    /// Fails if the package names no such environment, or a build step fails. `work` cannot be used again then.
    pub fn build_environment(&self, work: &Path, report: impl Fn(&str)) -> Result<PathBuf, PackageError> {
        let (name, format) = environment_of(self)?;
        let file = std::path::absolute(self.folder.join(name)).map_err(PackageError::io(&self.folder))?;
        let failed = |reason: String| PackageError::entry(name, reason);
        let prefix = work.join("environment");
        if prefix.exists() {
            return Ok(prefix);
        }
        let mut create = Command::new("micromamba");
        create
            .args(["create", "--yes", "--quiet", "--always-copy", "--relocate-prefix", ENVIRONMENT, "--prefix"])
            .arg(&prefix);
        create.env("PYTHONNOUSERSITE", "1").env_remove("PYTHONPATH");
        if format == EnvironmentFormat::Conda {
            report(&format!("installing {name}"));
            run(create.arg("--file").arg(&file), &report).map_err(failed)?;
        } else {
            let version = python_version(&self.folder)?;
            report(&format!("installing Python {version}"));
            run(
                create.args(["--override-channels", "--channel", "conda-forge", "pip", &format!("python={version}")]),
                &report,
            )
            .map_err(failed)?;
            report(&format!("installing {name}"));
            let pip = [
                "pip",
                "install",
                "--no-compile",
                "--no-warn-script-location",
                "--root-user-action=ignore",
                "--requirement",
            ];
            run(python(&prefix, self).args(pip).arg(&file), &report).map_err(failed)?;
        }
        Ok(prefix)
    }
}

fn python(prefix: &Path, package: &Package) -> Command {
    let mut python = Command::new(prefix.join("bin/python"));
    // Isolated mode hides the packages in the user's home, which pip would take as installed.
    python.args(["-I", "-m"]).current_dir(&package.folder);
    python
}

fn environment_of(package: &Package) -> Result<(&str, EnvironmentFormat), PackageError> {
    let name = package.manifest.environment.as_deref().unwrap_or_default();
    let format =
        EnvironmentFormat::of(name).ok_or_else(|| PackageError::entry("pipeline.toml", "it has no 'environment'"))?;
    if package.folder.join(name).is_file() {
        Ok((name, format))
    } else {
        Err(PackageError::entry(name, "pipeline.toml names it as 'environment', but there is no such file"))
    }
}

fn python_version(folder: &Path) -> Result<String, PackageError> {
    let text = crate::package::read_text(folder, PYTHON_VERSION_FILE)?;
    let version = text.as_deref().and_then(|text| text.split_whitespace().next()).unwrap_or(PYTHON_DEFAULT);
    if version.split('.').all(|number| number.parse::<u32>().is_ok()) {
        Ok(version.to_owned())
    } else {
        Err(PackageError::entry(PYTHON_VERSION_FILE, format!("it must contain a version such as {PYTHON_DEFAULT}")))
    }
}

fn run(command: &mut Command, report: &impl Fn(&str)) -> Result<(), String> {
    let program = Path::new(command.get_program()).file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut finish = || {
        let (output, writer) = io::pipe()?;
        let mut child = command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        // The command's own ends of the pipe would keep it open.
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let lines = BufReader::new(output).split(b'\n').map_while(Result::ok);
        lines.filter(|line| !line.trim_ascii().is_empty()).for_each(|line| report(&String::from_utf8_lossy(&line)));
        child.wait()
    };
    match finish() {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err(format!("{program} could not install it: see its messages above")),
        Err(error) if error.kind() == ErrorKind::NotFound && program == "micromamba" => {
            Err("building an environment needs micromamba on this machine: see https://mamba.readthedocs.io".to_owned())
        }
        Err(error) => Err(format!("{program} cannot be started: {error}")),
    }
}
