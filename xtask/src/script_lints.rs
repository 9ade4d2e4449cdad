//! Formats and lints the page's languages with Biome, and Python outside the client with ruff and mypy. The files in
//! `xtask/exempt-files.txt` are older than these checks, and are left as they are.

use crate::{
    Outcome, PACKAGES_NEED, has_packages,
    local_cluster::succeed,
    python,
    python_client::{MYPY_ELSEWHERE, tool},
    root, run_all, run_each,
    skips::skip,
    step, target,
};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

const EXEMPT: &str = include_str!("../exempt-files.txt");
const PAGE_ENDINGS: &[&str] = &["ts", "tsx", "mts", "cts", "js", "jsx", "mjs", "cjs", "css"];
const PYTHON_ENDINGS: &[&str] = &["py", "pyi"];

pub(crate) fn check() -> Outcome {
    match new_files(root()) {
        Ok(files) => check_files(root(), &files),
        Err(_) => skip("lints of new scripts", "git and a checkout"),
    }
}

pub(crate) fn fix() -> Outcome {
    let files = new_files(root())?;
    run_all(&[&|| biome(&["check", "--write"], &files), &|| ruff(&["check", "--fix-only"], &files), &|| {
        ruff(&["format"], &files)
    }])
}

fn check_files(checkout: &Path, files: &[PathBuf]) -> Outcome {
    run_all(&[
        &|| biome(&["check", "--error-on-warnings"], files),
        &|| ruff(&["format", "--diff"], files),
        &|| ruff(&["check"], files),
        &|| mypy(checkout, files),
    ])
}

/// The files that are not exempt, whether they are committed or not.
fn new_files(checkout: &Path) -> Result<Vec<PathBuf>, String> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]).current_dir(checkout);
    let listed = succeed(&mut git, "git ls-files")?;
    let is_new = |name: &&str| !is_checked_with_client(name) && !EXEMPT.lines().any(|line| line == *name);
    Ok(listed.split('\0').filter(is_new).map(|name| checkout.join(name)).filter(|path| path.is_file()).collect())
}

fn is_checked_with_client(name: &str) -> bool {
    name.ends_with(".py") && (name.starts_with("client/python/src/") || name.starts_with("client/python/tests/"))
}

fn with_ending<'a>(endings: &[&str], files: &'a [PathBuf]) -> Vec<&'a PathBuf> {
    files.iter().filter(|file| endings.iter().any(|ending| file.extension() == Some(ending.as_ref()))).collect()
}

fn biome(arguments: &[&str], files: &[PathBuf]) -> Outcome {
    let files = with_ending(PAGE_ENDINGS, files);
    if files.is_empty() {
        return Ok(());
    }
    if !has_packages() {
        return skip("Biome", PACKAGES_NEED);
    }
    let web = root().join("web");
    let mut biome = Command::new(web.join("node_modules/.bin/biome"));
    step("Biome", biome.args(arguments).arg("--config-path").arg(&web).args(files).current_dir(&web))
}

fn ruff(arguments: &[&str], files: &[PathBuf]) -> Outcome {
    let files = with_ending(PYTHON_ENDINGS, files);
    if files.is_empty() {
        return Ok(());
    }
    if !python::is_available() {
        return skip("ruff", python::NEED);
    }
    step(&format!("ruff {}", arguments[0]), tool("ruff")?.args(arguments).arg("--config=pyproject.toml").args(files))
}

/// Tests need no type annotations. Scripts are checked one by one, each with its own cache, because several may have the same name.
fn mypy(checkout: &Path, files: &[PathBuf]) -> Outcome {
    // New code may call older modules, which have no annotations.
    const WITH_OLDER_MODULES: [&str; 2] = ["--follow-imports=silent", "--allow-untyped-calls"];
    run_each(with_ending(PYTHON_ENDINGS, files), |file| {
        let name = file.strip_prefix(checkout).unwrap_or(file);
        if name.iter().any(|folder| folder == "tests" || folder == "test") {
            return Ok(());
        }
        if !python::is_available() {
            return skip("mypy", python::NEED);
        }
        let cache = target().join("python/cache/mypy-scripts").join(name);
        step(
            &format!("mypy {}", name.display()),
            tool("mypy")?.args(MYPY_ELSEWHERE).args(WITH_OLDER_MODULES).arg("--cache-dir").arg(cache).arg(file),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local_cluster::TempFolder;
    use std::{
        fs,
        io::{self, Write as _},
    };

    /// Or a new file of the same name would be exempt.
    #[test]
    fn each_exempt_file_exists() {
        for name in EXEMPT.lines().filter(|line| !line.starts_with('#')) {
            assert!(root().join(name).is_file(), "{name} is gone: correct xtask/exempt-files.txt");
        }
    }

    #[test]
    #[ignore = "needs npm and Python"]
    fn faults_are_found_in_new_files_only() {
        if !has_packages() || !python::is_available() {
            return skip("faults_are_found_in_new_files_only", "npm and Python").unwrap();
        }
        // The test runner would hide `eprintln!`, but not the output of the tools.
        writeln!(io::stderr(), "The linters' next complaints are expected: a test has planted these faults.").unwrap();
        let untyped = "def double(value):\n    return 2 * value\n";
        for (name, text, objector) in [
            ("web/app/new.ts", "export function one(): number {\n  return 1;\n}\n", None),
            ("web/app/new.ts", "export const  one=1\n", Some("Biome")),
            ("web/test/new.test.ts", "debugger;\n", Some("Biome")),
            ("web/test/page/browser.ts", "debugger;\n", None),
            ("tests/new.py", "one=1\n", Some("ruff format")),
            ("tests/new.py", "import os\n", Some("ruff check")),
            ("tests/new.py", untyped, None),
            ("bench/new.py", untyped, Some("mypy")),
            ("bench/new.py", "ONE: int = 1\n", None),
        ] {
            let checkout = TempFolder::new("planted-faults").unwrap();
            let file = checkout.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
            succeed(Command::new("git").arg("init").arg(checkout.path()), "git init").unwrap();
            let outcome = check_files(checkout.path(), &new_files(checkout.path()).unwrap());
            match objector {
                Some(tool) => assert!(outcome.expect_err(text).starts_with(tool), "{name}: {text}"),
                None => assert_eq!(outcome, Ok(()), "{name}: {text}"),
            }
        }
    }
}
