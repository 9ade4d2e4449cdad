//! Custom pipelines, batches and notifications.

mod backlogs;
mod batches;
mod environments;
mod input_folder;
pub mod mock_mail_and_webhook;
mod package_upload;
mod packages;
mod program_execution;
mod provenance_and_retry;
mod resources;
mod schedules;
mod slurm;
mod tes;
mod watch_folder_uploads;

pub use mock_mail_and_webhook::Sink;

use crate::support::harness::{Cluster, eventually, loopback};
use microtome_proto::{
    RunId,
    run::{CreateRun, LogStream, Run},
};
use std::{fs, path::Path, process::Command};
use test_requirements::{has_program, require};
use test_servers::Seen as _;

/// Whether the sandbox is available. Reports a skip if not.
pub(super) fn has_sandbox() -> bool {
    has_program("bwrap")
}

/// Whether this user can use podman. Reports a skip if not.
fn has_podman() -> bool {
    // Unlike `--version`, this enters the user namespace.
    let works = Command::new("podman").arg("version").output().is_ok_and(|output| output.status.success());
    require(works, "podman (without root, also uidmap)")
}

/// Starts a coordinator, and a node for each list of environment variables.
async fn start_with_nodes(variables: &[&[(&str, &str)]]) -> Cluster {
    let mut specs = loopback(1 + variables.len());
    for (spec, variables) in specs[1..].iter_mut().zip(variables) {
        spec.environment = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    }
    Cluster::start_at(&specs[..1], &specs[1..], None).await
}

/// Runs a command, and returns its standard output followed by its error output.
fn printed(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(arguments);
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Writes an OCI archive with this machine's `sh`, `cat`, `ls` and `sleep`.
fn write_image(folder: &Path) {
    const BUILD: &str = r#"
        set -e
        to=$PWD/image.tar; work=$(mktemp -d); cd "$work"; mkdir -p root/bin
        for program in sh cat ls sleep; do
            cp -L "$(command -v $program)" root/bin/
            cp -L --parents $(ldd "$(command -v $program)" | grep -o '/[^ ]*') root
        done
        tar --owner=0 --group=0 -C root -cf root.tar .
        store="podman --root $work/s --runroot $work/r"
        $store import --quiet root.tar localhost/shell
        $store save --quiet --format oci-archive --output "$to" localhost/shell
        $store rmi --all --force
        rm -rf "$work" || true"#;
    let built = Command::new("sh").args(["-c", BUILD]).current_dir(folder).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
}

/// Like [`install`], as a container whose image is its layer.
fn install_container(cluster: &Cluster, name: &str, script: &str, rest_of_manifest: &str) {
    let folder = cluster.dir.path().join(name);
    write_pipeline(&folder, name, script, &format!("environment = 'image.tar'\n{rest_of_manifest}"));
    let manifest = fs::read_to_string(folder.join("pipeline.toml")).unwrap();
    fs::write(folder.join("pipeline.toml"), manifest.replace("\"process\"", "\"container\"")).unwrap();
    write_image(&folder);
    cluster.command_json(&["pipelines", "install", name]);
}

/// Installs a shell script as a pipeline with the command line and returns its reference.
fn install(cluster: &Cluster, name: &str, script: &str, rest_of_manifest: &str) -> String {
    let folder = cluster.dir.path().join(name);
    write_pipeline(&folder, name, script, rest_of_manifest);
    let output = cluster.command(&["pipelines", "install", name]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

pub(super) fn write_pipeline(folder: &Path, name: &str, script: &str, rest_of_manifest: &str) {
    fs::create_dir_all(folder).unwrap();
    let manifest = format!(
        "name = \"{name}\"\nversion = \"1.0.0\"\ndescription = \"For a test\"\nkind = \"process\"\n\
         command = [\"sh\", \"main.sh\"]\n{rest_of_manifest}\n"
    );
    fs::write(folder.join("pipeline.toml"), manifest).unwrap();
    fs::write(folder.join("main.sh"), script).unwrap();
    fs::write(folder.join("form.json"), r#"{"type": "object"}"#).unwrap();
}

async fn wait_for_end(cluster: &Cluster, id: &RunId) -> Run {
    wait_for_run(cluster, id, |run| run.state.is_final()).await
}

/// Waits until the run satisfies `condition`.
async fn wait_for_run(cluster: &Cluster, id: &RunId, condition: impl Fn(&Run) -> bool) -> Run {
    eventually(&format!("{id} reaches the expected state"), || async {
        cluster.client.run(id).await.seen().filter(&condition)
    })
    .await
}

async fn submit(cluster: &Cluster, request: &CreateRun) -> Run {
    cluster.client.create_run(request).await.unwrap()
}

/// Returns the run's standard output so far, or up to its end with `follow`.
async fn log(cluster: &Cluster, id: &RunId, follow: bool) -> String {
    let mut pieces = cluster.client.run_log(id, LogStream::Stdout, 0, follow).await.unwrap();
    let mut all = Vec::new();
    while let Some(piece) = pieces.chunk().await.unwrap() {
        all.extend(piece);
    }
    String::from_utf8(all).unwrap()
}
