//! Tests that programs cannot survive a stop or the death of their node.

use crate::bench::{Bench, until};
use microtome_pipeline::{Control, Ended, SandboxError};
use microtome_proto::pipeline::Resources;
use std::{env, fs, process::Command};

const STUBBORN: &str = "trap '' TERM HUP INT; (trap '' TERM HUP; setsid sleep 1000) & echo > /outputs/begun; \
    while :; do sleep 1000; done";

#[tokio::test]
async fn a_program_that_ignores_signals_is_stopped() {
    let Some(bench) = Bench::new().await else { return };
    let control = Control::default();
    let running = bench.carry_out(&["sh", "-c", STUBBORN], &control, |_| {});
    let turning = async {
        until("it begins", || bench.outputs().join("begun").exists()).await;
        control.pause();
        until("it is paused", || bench.is_halted()).await;
        // Stopping also works while paused.
        control.stop();
        control.resume();
    };
    let (came, ()) = tokio::join!(running, turning);
    assert_eq!(came.unwrap().ended, Ended::Stopped);
    // A stop is final.
    let came = bench.carry_out(&["sh", "-c", "exit 0"], &control, |_| {}).await;
    assert_eq!(came.unwrap().ended, Ended::Stopped);
}

#[tokio::test]
async fn dropping_the_future_kills_the_program() {
    let Some(bench) = Bench::new().await else { return };
    let begun = bench.outputs().join("begun");
    let control = Control::default();
    tokio::select! {
        came = bench.carry_out(&["sh", "-c", STUBBORN], &control, |_| {}) => panic!("{came:?}"),
        () = until("it begins", || begun.exists()) => {}
    }
    until("it is ended", || bench.running().is_empty()).await;
}

#[tokio::test]
async fn background_processes_die_with_the_program() {
    let Some(bench) = Bench::new().await else { return };
    let daemon = "(setsid sh -c 'trap \"\" TERM HUP; sleep 1000' > /dev/null 2>&1 &) & sleep 0.1; exit 7";
    assert_eq!(bench.script(daemon, Resources::default()).await.ended, Ended::Code(7));
    let came = bench.script("sleep 1000 & kill -SEGV $$", Resources::default()).await;
    assert_eq!(came.ended, Ended::Signal(11));
}

#[tokio::test]
async fn a_start_failure_names_the_program() {
    let Some(bench) = Bench::new().await else { return };
    for (program, why) in
        [("pyhton3", "'pyhton3' was not found"), ("./data", "'./data' cannot be started: Permission denied")]
    {
        let error = bench.carry_out(&[program], &Control::default(), |_| {}).await.unwrap_err();
        assert!(matches!(&error, SandboxError::Program(said) if said.contains(why)), "{error}");
    }
}

/// Acts as the node that the next test starts and kills.
#[tokio::test]
#[ignore = "the test after it starts this"]
async fn a_node_that_is_killed() {
    let Some(bench) = Bench::new().await else { return };
    let control = Control::default();
    let said = env::var_os("BENCH_BEGUN").unwrap();
    let begun = async {
        until("it begins", || bench.outputs().join("begun").exists()).await;
        // A paused program cannot exit voluntarily.
        control.pause();
        until("it is paused", || bench.is_halted()).await;
        let running: Vec<String> = bench.running().iter().map(i32::to_string).collect();
        fs::write(&said, running.join("\n") + "\n\n").unwrap();
        std::future::pending::<()>().await;
    };
    tokio::select! {
        came = bench.carry_out(&["sh", "-c", STUBBORN], &control, |_| {}) => panic!("{came:?}"),
        () = begun => {}
    }
}

#[tokio::test]
async fn nothing_outlives_its_node() {
    let Some(bench) = Bench::new().await else { return };
    let begun = bench.dir.path().join("begun");
    let mut node = Command::new(env::current_exe().unwrap())
        .args(["--exact", "switch::a_node_that_is_killed", "--ignored"])
        .env("BENCH_BEGUN", &begun)
        .env("TMPDIR", bench.dir.path())
        .spawn()
        .unwrap();
    let said = || fs::read_to_string(&begun).unwrap_or_default();
    until("the node has begun", || said().ends_with("\n\n")).await;
    let processes: Vec<String> = said().lines().filter(|line| !line.is_empty()).map(str::to_owned).collect();
    assert!(processes.len() >= 3, "{processes:?}");
    node.kill().unwrap();
    node.wait().unwrap();
    let has_ended = |pid: &String| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.is_empty() || stat.contains(") Z ")
    };
    until("all of it has ended", || processes.iter().all(has_ended)).await;
}
