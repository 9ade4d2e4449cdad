//! Programs as jobs of a real Slurm on this machine.

use super::{
    has_podman, has_program, has_sandbox, install, install_container,
    resources::{NO_INPUTS, SHOW_GPUS, start, wait_for_output, write_cdi_file},
    start_with_nodes, wait_for_end, wait_for_run,
};
use crate::support::harness::{eventually, loopback};
use microtome_proto::run::RunState;
use std::{
    fs,
    path::Path,
    process::{Child, Command, Stdio},
};
use tempfile::TempDir;
use test_servers::saw;

/// A Slurm with one node of 3000 MiB and two stand-ins for GPUs. It has no authentication, and listens on loopback.
struct Slurm {
    folder: TempDir,
    controller: Child,
    node: Child,
}

impl Slurm {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path().display();
        let ports: Vec<_> =
            loopback(2).iter().map(|spec| spec.address.rsplit(':').next().unwrap().to_owned()).collect();
        let user = String::from_utf8(Command::new("id").arg("-un").output().unwrap().stdout).unwrap();
        let configuration = format!(
            "ClusterName=test\nSlurmctldHost=localhost(127.0.0.1)\nSlurmctldPort={}\nSlurmdPort={}\nSlurmUser={user}SlurmdUser={user}\
             AuthType=auth/none\nCredType=cred/none\nCommunicationParameters=NoInAddrAny,NoCtldInAddrAny\n\
             ProctrackType=proctrack/linuxproc\nSelectType=select/cons_tres\nSelectTypeParameters=CR_CPU_Memory\n\
             SlurmdParameters=config_overrides\nReturnToService=2\nGresTypes=gpu\nKillWait=1\nMessageTimeout=30\n\
             SchedulerParameters=batch_sched_delay=0,sched_interval=1\n\
             StateSaveLocation={at}/state\nSlurmdSpoolDir={at}/spool\nSlurmctldPidFile={at}/c.pid\nSlurmdPidFile={at}/d.pid\n\
             SlurmctldLogFile={at}/c.log\nSlurmdLogFile={at}/d.log\n\
             NodeName=one NodeHostname=localhost NodeAddr=127.0.0.1 CPUs=4 RealMemory=3000 Gres=gpu:2\n\
             PartitionName=all Nodes=one Default=YES\n",
            ports[0], ports[1]
        );
        fs::write(folder.path().join("slurm.conf"), configuration).unwrap();
        fs::write(folder.path().join("gres.conf"), "Name=gpu File=/dev/null\nName=gpu File=/dev/zero\n").unwrap();
        let (controller, node) =
            (daemon(folder.path(), "slurmctld", &[]), daemon(folder.path(), "slurmd", &["-N", "one"]));
        Self { folder, controller, node }
    }

    fn run(&self, program: &str, arguments: &[&str]) -> String {
        String::from_utf8(command(self.folder.path(), program).args(arguments).output().unwrap().stdout).unwrap()
    }

    /// Waits until the queue has these jobs, each with its state and memory.
    async fn expect_queue(&self, expected: &str) {
        let queue = || self.run("squeue", &["--noheader", "--sort=i", "--format=%j %T %m"]);
        eventually(&format!("Slurm's queue is '{expected}'"), || async {
            (saw(queue().trim()) == expected).then_some(())
        })
        .await;
    }
}

fn command(folder: &Path, program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("SLURM_CONF", folder.join("slurm.conf"));
    command
}

fn daemon(folder: &Path, program: &str, arguments: &[&str]) -> Child {
    let mut daemon = command(folder, &format!("/usr/sbin/{program}"));
    daemon.arg("-D").args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

impl Drop for Slurm {
    fn drop(&mut self) {
        self.folder.disable_cleanup(std::thread::panicking());
        for daemon in [&mut self.controller, &mut self.node] {
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn programs_run_as_jobs_and_survive_a_restart_of_the_controller() {
    if !has_sandbox() || !has_podman() || !has_program("/usr/sbin/slurmd") {
        return;
    }
    let mut slurm = Slurm::start();
    let folder = slurm.folder.path().to_owned();
    let cluster = start_with_nodes(&[&[
        ("SLURM_CONF", &folder.join("slurm.conf").display().to_string()),
        ("MICROTOME_PROGRAMS_SLURM_NODE", "one"),
        ("MICROTOME_PROGRAMS_CDI_FILE", &write_cdi_file(&folder)),
        ("MICROTOME_PROGRAMS_GPUS", "a,b"),
    ]])
    .await;
    let needs = |resources: &str| format!("{NO_INPUTS}\nresources = {{ {resources} }}");
    install(&cluster, "long", "echo begun; sleep 600", &needs("memory_mb = 2000"));
    install(&cluster, "short", "echo done; echo > /outputs/file", &needs("memory_mb = 2000"));
    install(&cluster, "limited", "sleep 600", &needs("memory_mb = 100, time_s = 1"));
    install(&cluster, "huge", "", &needs("memory_mb = 3500"));
    install_container(&cluster, "gpu", SHOW_GPUS, &format!("gpus = 1\n{}", needs("memory_mb = 500")));
    eventually("Slurm's node is idle", || async {
        saw(slurm.run("sinfo", &["--noheader", "--format=%T"])).starts_with("idle").then_some(())
    })
    .await;

    let long = start(&cluster, "long").await;
    wait_for_output(&cluster, &long, "begun").await;
    let short = start(&cluster, "short").await;
    slurm.expect_queue(&format!("microtome-{} RUNNING 2000M\nmicrotome-{} PENDING 2000M", long.id, short.id)).await;
    wait_for_run(&cluster, &short.id, |run| run.progress.label.contains("Resources")).await;

    slurm.run("scontrol", &["shutdown", "slurmctld"]);
    slurm.controller.wait().unwrap();
    cluster.client.cancel_run(&long.id).await.unwrap();
    slurm.controller = daemon(&folder, "slurmctld", &[]);
    let short = wait_for_end(&cluster, &short.id).await;
    assert_eq!(
        (short.state, short.attempts, short.outputs.len(), short.logs.stdout.trim()),
        (RunState::Done, 1, 1, "done")
    );

    for (pipeline, reason) in [("limited", "more than 1 s"), ("huge", "sbatch: error")] {
        let run = wait_for_end(&cluster, &start(&cluster, pipeline).await.id).await;
        assert!(run.state == RunState::Error && run.reason.as_ref().unwrap().contains(reason), "{run:?}");
    }
    let (gpu, ended_by_slurm) = (start(&cluster, "gpu").await, start(&cluster, "long").await);
    assert_eq!(wait_for_output(&cluster, &gpu, "end").await, "/dev/standin-a\nyes driver a end\n");
    wait_for_output(&cluster, &ended_by_slurm, "begun").await;
    slurm.run("scancel", &["--name", &format!("microtome-{}", ended_by_slurm.id)]);
    let reason = wait_for_end(&cluster, &ended_by_slurm.id).await.reason.unwrap();
    assert!(reason.starts_with("Slurm has ended its job"), "{reason}");
    cluster.client.cancel_run(&gpu.id).await.unwrap();
    slurm.expect_queue("").await;
}
