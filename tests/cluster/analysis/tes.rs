//! The TES API, with its Python client, Snakemake and cwl-tes.

use super::{has_podman, has_sandbox, install, install_container, printed, write_pipeline};
use crate::{
    cluster::{has_python, python, share_clients::Mount},
    support::harness::{Cluster, eventually, loopback, token},
};
use std::{fs, process::Command};

#[tokio::test(flavor = "multi_thread")]
async fn tasks_read_and_write_files_of_spaces() {
    if !has_sandbox() || !has_podman() || !has_python() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    install(&cluster, "shell", "", "tes_images = ['debian:12']");
    install_container(&cluster, "image", "", "tes_images = ['quay.io/lab/shell:1']");
    for (name, key) in [("a", "in/a b.txt"), ("b", "in/more/b.txt")] {
        fs::write(cluster.dir.path().join(name), name).unwrap();
        cluster.command_json(&["put", name, "--space", "lab", "--path", key, "--population", "1"]);
    }
    let mut client = Command::new(python::venv(&["py-tes==1.1.4"]).unwrap());
    let output = client.args(["-c", include_str!("tes_client.py"), &cluster.coordinators[0].url]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

const SNAKEFILE: &str = r#"
rule total:
    input: expand("counts/{name}.txt", name=["a", "b"])
    output: "total.txt"
    shell: "cat {input} > {output}"

rule count:
    input: "{name}.txt"
    output: "counts/{name}.txt"
    shell: "wc -c < {input} > {output}"
"#;

/// Snakemake's jobs fetch their files themselves, through the S3 API.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes, most of them in Snakemake's pauses"]
async fn snakemake_runs_a_workflow_over_a_space() {
    const SECRET: &str = "a secret for the test of Snakemake";
    let packages = [
        "snakemake==9.27.2",
        "snakemake-executor-plugin-tes==0.1.3",
        "snakemake-storage-plugin-s3==0.3.6",
        "six==1.17.0",
    ];
    let (python, specs) = (python::venv(&packages).unwrap(), loopback(2));
    let server = specs[0].address.replace("127.0.0.1", "localhost");
    let settings = format!("secret = '{SECRET}'\n[programs.grants.snakemake]\nnetwork = ['{server}']");
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &settings, Some(token(SECRET))).await;
    let (folder, token) = (cluster.dir.path(), token(SECRET));
    let json = |arguments: &[&str]| cluster.command_json(&[arguments, &["--token", &token]].concat());
    // Each job installs the storage plug-in again, which needs no index if its wheel is in the package.
    let variables = "variables = { PIP_NO_INDEX = '1', PIP_NO_DEPS = '1', PIP_FIND_LINKS = '/pipeline' }";
    let manifest =
        format!("environment = 'requirements.txt'\ntes_images = ['snakemake']\nnetwork = ['{server}']\n{variables}");
    write_pipeline(&folder.join("snakemake"), "snakemake", "", &manifest);
    fs::write(folder.join("snakemake/requirements.txt"), packages.join("\n")).unwrap();
    let download = Command::new(&python)
        .args(["-m", "pip", "download", "--no-deps", packages[2]])
        .current_dir(folder.join("snakemake"))
        .output();
    assert!(download.unwrap().status.success());
    json(&["pipelines", "install", "snakemake"]);
    for (name, text) in [("a.txt", "1"), ("b.txt", "22")] {
        fs::write(folder.join(name), text).unwrap();
        json(&["put", name, "--space", "lab", "--path", name, "--population", "1"]);
    }
    let keys = json(&["shares", "add-key", "lab", "--write"]);
    fs::create_dir(folder.join("workflow")).unwrap();
    fs::write(folder.join("workflow/Snakefile"), SNAKEFILE).unwrap();
    let options = format!(
        "-m snakemake --executor tes --tes-url http://{server}/ga4gh/tes --container-image snakemake --jobs 2 \
         --default-storage-provider s3 --default-storage-prefix s3://lab --storage-s3-endpoint-url http://{server}"
    );
    let mut snakemake = Command::new(python);
    snakemake.args(options.split(' ')).current_dir(folder.join("workflow")).env("SNAKEMAKE_TES_TOKEN", &token);
    snakemake.env("SNAKEMAKE_STORAGE_S3_ACCESS_KEY", keys["id"].as_str().unwrap());
    let output =
        snakemake.env("SNAKEMAKE_STORAGE_S3_SECRET_KEY", keys["secret_key"].as_str().unwrap()).output().unwrap();
    assert!(output.status.success(), "{}\n{}", String::from_utf8_lossy(&output.stderr), json(&["runs", "ls"]));
    printed(&cluster, &["spaces", "export", "lab", "exported", "--token", &token]);
    assert_eq!(fs::read_to_string(folder.join("exported/total.txt")).unwrap(), "1\n2\n");
}

const CWL_WORKFLOW: &str = r#"
cwlVersion: v1.0
class: Workflow
requirements: {DockerRequirement: {dockerPull: 'debian:12'}}
inputs: {text: File}
outputs: {result: {type: File, outputSource: reverse/lines}}
steps:
  sort:
    in: {file: text}
    out: [lines]
    run: {class: CommandLineTool, baseCommand: sort, stdout: sorted.txt,
          inputs: {file: {type: File, inputBinding: {position: 1}}}, outputs: {lines: stdout}}
  reverse:
    in: {file: sort/lines}
    out: [lines]
    run: {class: CommandLineTool, baseCommand: tac, stdout: reversed.txt,
          inputs: {file: {type: File, inputBinding: {position: 1}}}, outputs: {lines: stdout}}
"#;

/// cwl-tes needs a shared file system, which is a mount of the space.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "installs Python 3.8, which cwl-tes needs"]
async fn cwl_tes_runs_a_workflow_over_a_space() {
    const SECRET: &str = "a secret for the test of the engine cwl-tes";
    let specs = loopback(2);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let (folder, token) = (cluster.dir.path(), token(SECRET));
    let json = |arguments: &[&str]| cluster.command_json(&[arguments, &["--token", &token]].concat());
    let shell = |script: &str| {
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(folder);
        command
    };
    let run = |script: &str| {
        let output = shell(script).output().unwrap();
        assert!(output.status.success(), "{}\n{}", String::from_utf8_lossy(&output.stderr), json(&["runs", "ls"]));
    };
    run("micromamba create --yes --prefix ./python --channel conda-forge python=3.8 pip 'setuptools<58'
         python/bin/pip install cwl-tes==0.3.0; mkdir -p microtome-spaces/lab");
    write_pipeline(&folder.join("shell"), "shell", "", "tes_images = ['debian:12']");
    json(&["pipelines", "install", "shell"]);
    fs::write(folder.join("workflow.cwl"), CWL_WORKFLOW).unwrap();
    fs::write(folder.join("in.txt"), "b\nc\na\n").unwrap();
    json(&["put", "in.txt", "--space", "lab", "--path", "in.txt", "--population", "1"]);

    let (keys, server) = (json(&["shares", "add-key", "lab", "--write"]), &specs[0].address);
    let mut mount = shell(&format!(
        "exec rclone mount :s3:lab microtome-spaces/lab --s3-endpoint http://{server} --s3-provider Other --s3-env-auth \
         --dir-cache-time 0 --config ''"
    ));
    mount.env("AWS_ACCESS_KEY_ID", keys["id"].as_str().unwrap()).env_remove("AWS_CA_BUNDLE");
    let _mount = Mount(mount.env("AWS_SECRET_ACCESS_KEY", keys["secret_key"].as_str().unwrap()).spawn().unwrap());
    eventually("the mount", || async { folder.join("microtome-spaces/lab/in.txt").exists().then_some(()) }).await;
    run(&format!(
        "python/bin/cwl-tes --tes http://:{token}@{server}/ga4gh/tes --leave-outputs \
         --tmp-outdir-prefix $PWD/microtome-spaces/lab/step- workflow.cwl --text microtome-spaces/lab/in.txt
         cat microtome-spaces/lab/step-*/reversed.txt > result.txt"
    ));
    assert_eq!(fs::read_to_string(folder.join("result.txt")).unwrap(), "c\nb\na\n");
}
