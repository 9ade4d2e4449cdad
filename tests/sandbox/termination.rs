//! Tests that programs cannot survive a stop or the death of their node.

use crate::harness::{SandboxHarness, until};
use microtome_pipeline::{ProgramControl, ProgramExit, SandboxError};
use microtome_proto::pipeline::Resources;
use std::{env, fs, process::Command};

const STUBBORN: &str = "trap '' TERM HUP INT; (trap '' TERM HUP; setsid sleep 1000) & echo > /outputs/begun; \
    while :; do sleep 1000; done";

#[tokio::test]
async fn a_program_that_ignores_signals_is_stopped() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let control = ProgramControl::default();
    let running = harness.execute(&["sh", "-c", STUBBORN], &control, |_| {});
    let controller = async {
        until("it begins", || harness.outputs().join("begun").exists()).await;
        control.pause();
        until("it is paused", || harness.is_paused()).await;
        // Stopping also works while paused.
        control.stop();
        control.resume();
    };
    let (outcome, ()) = tokio::join!(running, controller);
    assert_eq!(outcome.unwrap().ended, ProgramExit::Stopped);
    // A stop is final.
    let outcome = harness.execute(&["sh", "-c", "exit 0"], &control, |_| {}).await;
    assert_eq!(outcome.unwrap().ended, ProgramExit::Stopped);
}

#[tokio::test]
async fn dropping_the_future_kills_the_program() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let started = harness.outputs().join("begun");
    let control = ProgramControl::default();
    tokio::select! {
        came = harness.execute(&["sh", "-c", STUBBORN], &control, |_| {}) => panic!("{came:?}"),
        () = until("it begins", || started.exists()) => {}
    }
    until("it is ended", || harness.running().is_empty()).await;
}

#[tokio::test]
async fn background_processes_die_with_the_program() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let daemon = "(setsid sh -c 'trap \"\" TERM HUP; sleep 1000' > /dev/null 2>&1 &) & sleep 0.1; exit 7";
    assert_eq!(harness.script(daemon, Resources::default()).await.ended, ProgramExit::Code(7));
    let outcome = harness.script("sleep 1000 & kill -SEGV $$", Resources::default()).await;
    assert_eq!(outcome.ended, ProgramExit::Signal(11));
}

#[tokio::test]
async fn a_start_failure_names_the_program() {
    let Some(harness) = SandboxHarness::new().await else { return };
    for (program, reason) in
        [("pyhton3", "'pyhton3' was not found"), ("./data", "'./data' cannot be started: Permission denied")]
    {
        let error = harness.execute(&[program], &ProgramControl::default(), |_| {}).await.unwrap_err();
        assert!(matches!(&error, SandboxError::Program(said) if said.contains(reason)), "{error}");
    }
}

/// Acts as the node that the next test starts and kills.
#[tokio::test]
#[ignore = "the test after it starts this"]
async fn a_node_that_is_killed() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let control = ProgramControl::default();
    let pid_file = env::var_os("BENCH_BEGUN").unwrap();
    let started = async {
        // The program creates its file before it starts the second `sleep`.
        let is_sleep = |pid: &i32| fs::read(format!("/proc/{pid}/comm")).is_ok_and(|name| name == b"sleep\n");
        until("it sleeps twice", || harness.running().into_iter().filter(is_sleep).count() == 2).await;
        // A paused program cannot exit voluntarily.
        control.pause();
        until("it is paused", || harness.is_paused()).await;
        let running: Vec<String> = harness.running().iter().map(i32::to_string).collect();
        fs::write(&pid_file, running.join("\n") + "\n\n").unwrap();
        std::future::pending::<()>().await;
    };
    tokio::select! {
        came = harness.execute(&["sh", "-c", STUBBORN], &control, |_| {}) => panic!("{came:?}"),
        () = started => {}
    }
}

#[tokio::test]
async fn nothing_outlives_its_node() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let started = harness.dir.path().join("begun");
    let mut node = Command::new(env::current_exe().unwrap())
        .args(["--exact", "termination::a_node_that_is_killed", "--ignored"])
        .env("BENCH_BEGUN", &started)
        .env("TMPDIR", harness.dir.path())
        .spawn()
        .unwrap();
    let read_pids = || fs::read_to_string(&started).unwrap_or_default();
    until("the node has begun", || read_pids().ends_with("\n\n")).await;
    let processes: Vec<String> = read_pids().lines().filter(|line| !line.is_empty()).map(str::to_owned).collect();
    assert!(processes.len() >= 3, "{processes:?}");
    node.kill().unwrap();
    node.wait().unwrap();
    let has_ended = |pid: &String| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.is_empty() || stat.contains(") Z ")
    };
    until("all of it has ended", || processes.iter().all(has_ended)).await;
}
