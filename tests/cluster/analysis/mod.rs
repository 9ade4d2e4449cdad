//! Analyses as their users have them: pipelines of their own, many slides at once, and word of how it went.

mod batches;
mod input_folder;
mod packages;
mod programs;
mod schedules;
pub mod sinks;
mod watching;

pub use sinks::Sink;

use crate::harness::{Cluster, eventually};
use microtome_proto::{
    RunId,
    run::{CreateRun, LogStream, Run},
};
use std::{fs, path::Path, process::Command};

/// Whether programs can be confined here. Where not, the story says that it is left out.
fn can_confine() -> bool {
    let can = Command::new("bwrap").arg("--version").output().is_ok_and(|output| output.status.success());
    if !can {
        eprintln!("left out: no bwrap here, which confines programs");
    }
    can
}

/// Installs a pipeline of one shell script with the program's command line; what it is run by.
fn install(cluster: &Cluster, name: &str, script: &str, rest_of_manifest: &str) -> String {
    let folder = cluster.dir.path().join(name);
    write_pipeline(&folder, name, script, rest_of_manifest);
    let output = cluster.command(&["pipeline", "install", name]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn write_pipeline(folder: &Path, name: &str, script: &str, rest_of_manifest: &str) {
    fs::create_dir_all(folder).unwrap();
    let manifest = format!(
        "name = \"{name}\"\nversion = \"1.0.0\"\ndescription = \"For a story\"\nkind = \"process\"\n\
         command = [\"sh\", \"main.sh\"]\n{rest_of_manifest}\n"
    );
    fs::write(folder.join("pipeline.toml"), manifest).unwrap();
    fs::write(folder.join("main.sh"), script).unwrap();
    fs::write(folder.join("form.json"), r#"{"type": "object"}"#).unwrap();
}

/// A run that has come to its end.
async fn ended(cluster: &Cluster, id: &RunId) -> Run {
    state(cluster, id, |run| run.state.is_final()).await
}

/// A run once it is as it should be.
async fn state(cluster: &Cluster, id: &RunId, wanted: impl Fn(&Run) -> bool) -> Run {
    eventually(&format!("{id} as wanted"), || async { cluster.client.run(id).await.ok().filter(&wanted) }).await
}

async fn submitted(cluster: &Cluster, wanted: &CreateRun) -> Run {
    cluster.client.create_run(wanted).await.unwrap()
}

/// All that the program has written by now, or until its end.
async fn log(cluster: &Cluster, id: &RunId, follow: bool) -> String {
    let mut pieces = cluster.client.run_log(id, LogStream::Stdout, 0, follow).await.unwrap();
    let mut all = Vec::new();
    while let Some(piece) = pieces.chunk().await.unwrap() {
        all.extend(piece);
    }
    String::from_utf8(all).unwrap()
}
