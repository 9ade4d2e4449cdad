//! Executes a TES task as a program: mounts its files at their paths, runs its commands by a shell script, and finds its
//! outputs.

use super::{input::LocalInput, outputs::PendingOutput, program_outputs::check_written};
use microtome_pipeline::{ExtraMount, WrittenFile, list_written_files};
use microtome_proto::{
    limits::RUN_OUTPUTS_MAX,
    media_type,
    pipeline::{Manifest, Paths},
    tes::{AcceptedTask, Executor, TASK_LIST_MAX, Task, TaskFile},
};
use std::{
    collections::{BTreeSet, HashSet},
    fs, io,
    path::{Path, PathBuf},
};

const SCRIPT: &str = "/run/microtome/task.sh";
const EXIT_CODES: &str = "exit-codes";

/// Returns the pipeline's manifest with the task's command and resources. Tasks often use `/inputs` and `/outputs` for
/// their own files, so these folders move out of the way.
pub(super) fn manifest(task: &Task, pipeline: &Manifest) -> Manifest {
    let [inputs, outputs, logs] = ["inputs", "outputs", "logs"].map(|name| format!("/run/microtome/{name}"));
    let paths = Paths { inputs, outputs, logs, databases: pipeline.paths.databases.clone() };
    task.applied_to(Manifest {
        command: vec!["/bin/sh".to_owned(), SCRIPT.to_owned()],
        paths,
        api: None,
        ..pipeline.clone()
    })
}

/// Creates the task's folders and files in `work`, which stands in for its root. Blocks.
pub(super) fn prepare(accepted: &AcceptedTask, inputs: &[LocalInput], work: &Path) -> io::Result<Vec<ExtraMount>> {
    let task = &accepted.task;
    let mut mounts = Vec::new();
    for folder in task.writable_folders() {
        fs::create_dir_all(on_host(work, folder))?;
    }
    for folder in mounted_folders(task).into_iter().filter(|folder| *folder != "/tmp") {
        mounts.push(ExtraMount { from: on_host(work, folder), at: folder.to_owned(), is_writable: true });
    }
    for (path, id) in &accepted.files {
        let input = inputs.iter().find(|input| input.id == *id).ok_or(io::ErrorKind::NotFound)?;
        mounts.push(ExtraMount { from: input.path().to_owned(), at: path.clone(), is_writable: false });
    }
    let script = script(task);
    let given = task.inputs.iter().filter(|input| input.has_content());
    let texts = given.map(|input| (input.trimmed_path(), input.content.as_deref().unwrap_or_default()));
    for (index, (path, text)) in texts.chain([(SCRIPT, &*script)]).enumerate() {
        let from = work.join(format!("content-{index}"));
        fs::write(&from, text)?;
        mounts.push(ExtraMount { from, at: path.to_owned(), is_writable: false });
    }
    // Engines list a file once for each of its uses.
    let mut seen = HashSet::new();
    mounts.retain(|mount| seen.insert(mount.at.clone()));
    Ok(mounts)
}

/// The outermost writable folders.
fn mounted_folders(task: &Task) -> Vec<&str> {
    let all: BTreeSet<_> = task.writable_folders().chain(["/tmp"]).collect();
    let is_nested = |folder: &str| folder.match_indices('/').any(|(at, _)| all.contains(&folder[..at]));
    all.iter().copied().filter(|folder| !is_nested(folder)).collect()
}

fn on_host(work: &Path, path: &str) -> PathBuf {
    // The sandbox mounts `work/tmp` itself.
    let root = if Path::new(path).starts_with("/tmp") { work.to_owned() } else { work.join("task") };
    root.join(path.trim_start_matches('/'))
}

fn script(task: &Task) -> String {
    let line = |executor: &Executor| {
        let Executor { command, workdir, stdin, stdout, stderr, env, ignore_error, .. } = executor;
        let mut words = vec!["(".to_owned()];
        words.extend((!workdir.is_empty()).then(|| format!("cd {} &&", quoted(workdir))));
        words.extend(env.iter().map(|(name, value)| format!("export {name}={} &&", quoted(value))));
        words.push("exec".to_owned());
        words.extend(command.iter().map(|word| quoted(word)));
        let streams = [("<", stdin), (">", stdout)].into_iter().chain((stderr != stdout).then_some(("2>", stderr)));
        words
            .extend(streams.filter(|(_, path)| !path.is_empty()).map(|(sign, path)| format!("{sign}{}", quoted(path))));
        words.extend((stderr == stdout && !stderr.is_empty()).then(|| "2>&1".to_owned()));
        words.push(if *ignore_error { ");" } else { ") || exit;" }.to_owned());
        words.push(format!("echo $? >>/run/microtome/logs/{EXIT_CODES}\n"));
        words.join(" ")
    };
    task.executors.iter().map(line).collect()
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns the exit codes of the executors that did not end the task. Blocks.
pub(super) fn exit_codes(work: &Path) -> Vec<u8> {
    let path = work.join("logs").join(EXIT_CODES);
    // The task may have replaced the file.
    let is_plain = path.symlink_metadata().is_ok_and(|file| file.is_file() && file.len() <= 4 * TASK_LIST_MAX as u64);
    let text = is_plain.then(|| fs::read_to_string(path).ok()).flatten().unwrap_or_default();
    text.lines().map_while(|code| code.parse().ok()).collect()
}

/// Returns the files that the task's outputs name. The inner error is a message for the user. Blocks.
pub(super) fn outputs(
    accepted: &AcceptedTask,
    manifest: &Manifest,
    work: &Path,
) -> io::Result<Result<Vec<PendingOutput>, String>> {
    // Mounting an input leaves an empty file at its path.
    let inputs =
        accepted.files.iter().map(|(path, _)| &**path).chain(accepted.task.inputs.iter().map(TaskFile::trimmed_path));
    let inputs: HashSet<_> = inputs.map(Path::new).collect();
    let mut written = Vec::new();
    for folder in mounted_folders(&accepted.task).into_iter().filter(|_| !accepted.task.outputs.is_empty()) {
        let files = list_written_files(&on_host(work, folder))?.into_iter();
        let files = files.map(|file| WrittenFile { path: Path::new(folder).join(&file.path), ..file });
        written.extend(files.filter(|file| !inputs.contains(&*file.path)));
    }
    let (mut found, mut published, mut destinations) = (Vec::new(), Vec::new(), HashSet::new());
    for (index, output) in accepted.task.outputs.iter().enumerate() {
        let matches: Vec<_> = written.iter().filter_map(|file| Some((file, path_below(output, &file.path)?))).collect();
        if matches.is_empty() && !output.is_folder() && !output.has_wildcards() {
            return Ok(Err(format!("the task succeeded but has not written {}", output.path.escape_debug())));
        }
        for (file, below) in matches {
            let name = Path::new(&index.to_string()).join(below).to_string_lossy().trim_end_matches('/').to_owned();
            if !accepted.destination_of(&name).is_some_and(|to| destinations.insert((to.space, to.key))) {
                continue;
            }
            let file_name = file.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let (media_type, path) =
                (media_type::of_name(&file_name).to_owned(), on_host(work, &file.path.to_string_lossy()));
            published.push(WrittenFile { path: PathBuf::from(&name), size: file.size });
            found.push(PendingOutput { output: name.clone(), relative_path: name, name: file_name, media_type, path });
        }
        if found.len() > RUN_OUTPUTS_MAX {
            return Ok(Err(format!("the task wrote more than {RUN_OUTPUTS_MAX} output files")));
        }
    }
    Ok(check_written(&published, manifest).map(|()| found))
}

/// If a written file belongs to an output, returns the part of its path that is appended to the output's URL.
fn path_below<'a>(output: &TaskFile, file: &'a Path) -> Option<&'a Path> {
    if !output.has_wildcards() {
        return file.strip_prefix(output.trimmed_path()).ok();
    }
    let options =
        glob::MatchOptions { require_literal_separator: true, require_literal_leading_dot: true, case_sensitive: true };
    let pattern = glob::Pattern::new(output.trimmed_path()).ok()?;
    file.ancestors().find(|path| pattern.matches_path_with(path, options))?;
    file.strip_prefix(output.path_prefix.as_deref()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn words_and_variables_reach_the_command_unchanged() {
        let text = "it's $(exit 1) `x` \"\\\n*";
        let command = ["sh", "-c", r#"printf %s "$0$TEXT""#, text].map(str::to_owned).to_vec();
        let printing = Executor { command, env: [("TEXT".to_owned(), text.to_owned())].into(), ..Executor::default() };
        let failing =
            |ignore_error| Executor { command: vec!["false".to_owned()], ignore_error, ..Executor::default() };
        let task =
            Task { executors: vec![failing(true), printing.clone(), failing(false), printing], ..Task::default() };
        let output = Command::new("sh").args(["-c", &script(&task)]).output().unwrap();
        assert_eq!((output.status.code(), output.stdout), (Some(1), text.repeat(2).into_bytes()));
    }
}
