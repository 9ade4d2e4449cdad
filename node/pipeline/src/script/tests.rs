//! What is packed for a script, and when it counts as unchanged.

use super::*;
use crate::{list_written_files, source_hash};
use microtome_proto::pipeline::{PipelineLimits, PipelineState};
use tempfile::TempDir;

const WITH_NUMPY: &str = "# /// script\n# dependencies = ['numpy', 'pillow']\n# ///\nprint('{}')\n";

/// A user's folder, and the pipelines of a cluster.
struct Desk {
    folder: TempDir,
    pipelines: Vec<Pipeline>,
}

impl Desk {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), pipelines: Vec::new() }
    }

    fn save(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str, text: &str) -> Result<Script, PackageError> {
        self.save(name, text);
        Script::read(&self.folder.path().join(name))
    }

    fn package(&self, name: &str, text: &str, home: &ScriptHome) -> Package {
        let folder = tempfile::tempdir_in(self.folder.path()).unwrap().keep();
        self.read(name, text).unwrap().write_package(&folder, home, &self.pipelines).unwrap()
    }

    /// Returns the name and version that the script runs as, without the mark.
    fn run(&mut self, name: &str, text: &str, home: &ScriptHome) -> String {
        let script = self.read(name, text).unwrap();
        if script.installed_as(home, &self.pipelines).is_none() {
            let package = self.package(name, text, home);
            let prefix = home.space.as_ref().map(|(space, _)| format!("{space}/")).unwrap_or_default();
            self.pipelines.push(Pipeline {
                id: format!("p-{}", self.pipelines.len() + 1),
                name: format!("{prefix}{}", package.manifest.title()),
                version: package.manifest.version.to_string(),
                description: String::new(),
                built_in: false,
                state: PipelineState::Ready,
                progress: 1.0,
                reason: None,
                manifest: Some(package.manifest),
                form: package.form,
                package: None,
                created_at: None,
            });
        }
        script.installed_as(home, &self.pipelines).unwrap().name.split('+').next().unwrap().to_owned()
    }
}

fn home(space: &str, author: &str) -> ScriptHome {
    ScriptHome { space: Some((space.to_owned(), PipelineLimits::default())), author: author.to_owned() }
}

fn text_of(package: &Package, name: &str) -> String {
    fs::read_to_string(package.folder.join(name)).unwrap()
}

#[test]
fn only_the_script_and_its_requirements_are_packed() {
    let desk = Desk::new();
    desk.save("patients.csv", "secret");
    desk.save("requirements.txt", "\u{feff}# Arrays\r\nnumpy==2.1 # pinned\r\n");
    let package = desk.package("score.py", "print('{}')", &home("study", "anna"));
    let files = list_written_files(&package.folder).unwrap();
    let mut names: Vec<_> = files.iter().map(|file| file.path.to_str().unwrap()).collect();
    names.sort_unstable();
    assert_eq!(names, ["form.json", "pipeline.toml", "requirements.txt", "run_script.py", "script/score.py"]);
    assert_eq!(text_of(&package, "requirements.txt"), "numpy==2.1");
}

#[test]
fn inline_metadata_goes_before_the_file() {
    let desk = Desk::new();
    desk.save("requirements.txt", "torch");
    let marked = format!("\u{feff}{}", WITH_NUMPY.replace("# ///\n", "# requires-python = '<3.12'\n# ///\n"));
    let package = desk.package("score.py", &marked, &ScriptHome::default());
    assert_eq!(text_of(&package, "requirements.txt"), "numpy\npillow");
    assert_eq!(text_of(&package, ".python-version"), "3.11");
    let none = desk.package("score.py", "# /// script\n# dependencies = []\n# ///", &ScriptHome::default());
    assert_eq!(none.manifest.environment, None);
}

#[test]
fn an_edit_is_a_new_version_and_its_undoing_is_the_old_one() {
    let mut desk = Desk::new();
    let anna = home("study", "anna");
    assert_eq!(desk.run("score.py", "a\n", &anna), "study/score@0.0.1");
    assert_eq!(desk.run("score.py", "\u{feff}a\r\n", &anna), "study/score@0.0.1");
    assert_eq!(desk.run("score.py", "b\n", &anna), "study/score@0.0.2");
    assert_eq!(desk.run("score.py", "a\n", &anna), "study/score@0.0.1");
    desk.save("requirements.txt", "numpy");
    assert_eq!(desk.run("score.py", "a\n", &anna), "study/score@0.0.3");
}

#[test]
fn an_edit_keeps_the_environment() {
    let desk = Desk::new();
    let layer = |text: &str| source_hash(&desk.package("score.py", text, &ScriptHome::default())).unwrap();
    let edited = WITH_NUMPY.replace("'numpy', 'pillow'", "'pillow', 'numpy'").replace("print", "log");
    assert_eq!(layer(WITH_NUMPY), layer(&edited));
    assert_ne!(layer(WITH_NUMPY), layer(&WITH_NUMPY.replace("numpy", "numpy<2")));
}

#[test]
fn colleagues_share_a_pipeline_only_for_the_same_script() {
    let mut desk = Desk::new();
    assert_eq!(desk.run("score.py", "a", &home("study", "anna")), "study/score@0.0.1");
    assert_eq!(desk.run("score.py", "a", &home("study", "Ben.K")), "study/score@0.0.1");
    assert_eq!(desk.run("score.py", "b", &home("study", "Ben.K")), "study/score-ben-k@0.0.1");
    assert_eq!(desk.run("score.py", "c", &home("study", "Ben.K")), "study/score-ben-k@0.0.2");
    assert_eq!(desk.run("score.py", "d", &home("study", "")), "study/score-2@0.0.1");
    assert_eq!(desk.run("score.py", "a", &home("other", "anna")), "other/score@0.0.1");
    assert_eq!(desk.run("score.py", "a", &ScriptHome::default()), "score@0.0.1");
}

#[test]
fn any_file_name_gives_a_valid_name_that_hides_no_built_in_analysis() {
    let long = format!("{}.py", "ä-x".repeat(60));
    for (file, name) in [
        ("Ki67 Score (final).PY", "ki67-score-final"),
        ("01_count.py", "script-01-count"),
        ("ihc.py", "script-ihc"),
        ("分析.py", "script"),
        (long.as_str(), "x-x-x-x-x-x-x-x-x-x-x-x-x-x"),
    ] {
        assert_eq!(Desk::new().package(file, "", &ScriptHome::default()).manifest.name, name);
    }
}

#[test]
fn resources_fit_the_space_unless_the_script_asks_for_others() {
    let limits = PipelineLimits { memory_mb: 512, time_s: 60, ..PipelineLimits::default() };
    let small = ScriptHome { space: Some(("study".to_owned(), limits)), author: String::new() };
    let package = Desk::new().package("a.py", "# /// script\n# [tool.microtome]\n# time_s = 7200\n# ///", &small);
    assert_eq!(package.manifest.resources, Resources { memory_mb: 512, time_s: 7200, ..Resources::default() });
}

#[test]
fn what_cannot_work_without_further_files_is_refused() {
    let desk = Desk::new();
    desk.save("utils.py", "");
    let refusal = |text: &str| desk.read("score.py", text).unwrap_err().to_string();
    for text in ["\nimport utils", "\nimport os, utils as u", "\r\nfrom utils import a # b\r\n"] {
        assert!(refusal(text).contains("line 2 imports utils.py"), "{text}");
    }
    for text in ["import os.utils", "try:\n    import utils", "'''\nimport utils\n'''", "from os import utils"] {
        assert!(desk.read("score.py", text).is_ok(), "{text}");
    }
    assert!(refusal(&WITH_NUMPY.replace("numpy", "-r x")).contains("is no dependency"));
    assert!(refusal("# /// script\n# tool.uv.sources.a.path = '..'\n# ///").contains("tool.uv.sources"));
    assert!(refusal("p\0r\0").contains("UTF-8"));
    assert!(refusal(&"#".repeat(SCRIPT_LEN_MAX + 1)).contains("1 MiB"));
    for line in ["-r more.txt", "-e .", "./utils.py"] {
        desk.save("requirements.txt", line);
        assert!(refusal("").contains("no other file is packed"), "{line}");
    }
}
