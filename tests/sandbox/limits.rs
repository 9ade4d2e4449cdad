//! Tests that a program that exceeds a limit is terminated completely, and that the limit is reported.

use crate::harness::{SandboxHarness, has_python, until};
use microtome_pipeline::{ExceededLimit, ProgramControl, ProgramExit, list_written_files};
use microtome_proto::pipeline::Resources;

const LOW_LIMITS: Resources =
    Resources { time_s: 60, cpu_s: 60, memory_mb: 200, processes: 60, files: 64, disk_mb: 20 };

#[tokio::test]
async fn a_fork_bomb_hits_the_process_limit() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let outcome = harness.script("bomb() { bomb | bomb & }; bomb; wait; sleep 60", LOW_LIMITS).await;
    assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Processes(60)));
    assert_eq!(outcome.ended.to_string(), "it had more than 60 processes and threads and was terminated");
}

#[tokio::test]
async fn the_memory_limit_is_enforced() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let outcome = harness.python("all = []\nwhile True: all.append(bytearray(1 << 20))", LOW_LIMITS).await;
    assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Memory(200)));
    // Each of its processes is small.
    let parts = "import os, time\nfor _ in range(8): os.fork()\nkept = bytearray(1 << 20)\ntime.sleep(60)";
    let outcome = harness.python(parts, Resources { processes: 1000, ..LOW_LIMITS }).await;
    assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Memory(200)));
}

#[tokio::test]
async fn memory_that_processes_share_counts_once() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let script = "import os, time\nkept = b'x' * (70 << 20)\nfor _ in range(2): os.fork()\ntime.sleep(0.5)";
    assert_eq!(harness.python(script, LOW_LIMITS).await.ended, ProgramExit::Code(0));
}

#[tokio::test]
async fn the_disk_limit_is_enforced() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let unlinked =
        "import os, tempfile\nfile = tempfile.TemporaryFile()\nwhile True: file.write(bytes(1 << 16)); file.flush()";
    for script in [
        "cat /dev/zero > /outputs/large",
        "while :; do i=$((i + 1)); head -c 1000000 /dev/zero > /tmp/$i || exit 0; done",
        // Exits successfully before the first check.
        "for i in 1 2 3; do head -c 9000000 /dev/zero > /dev/shm/$i; done; exit 0",
        &format!("python3 -c '{unlinked}'"),
    ] {
        let outcome = harness.script(script, LOW_LIMITS).await;
        assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Disk(20)), "{script}: {outcome:?}");
    }
    let deep = harness.script("cd /outputs; while mkdir d; do cd d; done", LOW_LIMITS).await;
    assert_eq!(deep.ended, ProgramExit::Limit(ExceededLimit::Depth(100)));
}

#[tokio::test]
async fn the_time_limit_is_enforced() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let outcome = harness.script("sleep 1000", Resources { time_s: 1, ..LOW_LIMITS }).await;
    assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Time(1)));
}

#[tokio::test]
async fn the_cpu_limit_is_enforced() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let count = "i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done";
    for script in [
        "while :; do :; done".to_owned(),
        format!("while :; do ({count}); done"),
        format!("while :; do ({count}) & wait; done"),
    ] {
        let outcome = harness.script(&script, Resources { cpu_s: 1, ..LOW_LIMITS }).await;
        assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Cpu(1)), "{script}");
    }
}

#[tokio::test]
async fn the_open_file_limit_is_enforced() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let outcome = harness.python("all = [open('/dev/null') for _ in range(100)]", LOW_LIMITS).await;
    assert!(outcome.ended == ProgramExit::Code(1) && outcome.stderr.contains("Too many open files"), "{outcome:?}");
}

#[tokio::test]
async fn a_gigabyte_of_output_is_truncated() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let outcome =
        harness.script("echo first; head -c 1000000000 /dev/zero; echo last; echo heard >&2", LOW_LIMITS).await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), "heard"));
    assert!(outcome.stdout.starts_with("first") && outcome.stdout.ends_with("last"));
    assert!(outcome.stdout.contains("[… 994757131 bytes are left out here …]"));
    let file = std::fs::metadata(harness.dir.path().join("stdout")).unwrap();
    assert!(file.len() < 6 << 20, "{}", file.len());
}

#[tokio::test]
async fn a_pause_does_not_count_towards_the_time_limit() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let control = ProgramControl::default();
    // The program waits to be told to end, because a busy machine can take long to pause it.
    let script = "await() { until [ -e /outputs/go ]; do sleep 0.1; done; }; \
                  await & await & echo > /outputs/begun; wait; echo > /outputs/done";
    let command = ["sh", "-c", script];
    let running = harness.execute(&command, &control, |task| task.resources = Resources { time_s: 10, ..LOW_LIMITS });
    let controller = async {
        until("it begins", || harness.outputs().join("begun").exists()).await;
        control.pause();
        until("it is paused", || harness.running().len() >= 3 && harness.is_paused()).await;
        std::fs::write(harness.outputs().join("go"), "").unwrap();
        // Longer than the time limit.
        tokio::time::sleep(std::time::Duration::from_secs(10)).await;
        assert!(harness.is_paused() && !harness.outputs().join("done").exists());
        control.resume();
    };
    let (outcome, ()) = tokio::join!(running, controller);
    assert_eq!(outcome.unwrap().ended, ProgramExit::Code(0));
    assert_eq!(list_written_files(&harness.outputs()).unwrap().len(), 3);
}

/// Files in memory belong to no process, so only the kernel counts them.
#[tokio::test]
async fn the_kernel_limits_memory_that_the_watchdog_misses() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let has_cgroups = std::fs::File::options().write(true).open("/sys/fs/cgroup/memory/tasks").is_ok();
    if !has_python() || !test_requirements::require(has_cgroups, "writable cgroups of version 1") {
        return;
    }
    let script = "import os, socket\npair = socket.socketpair()\nfor _ in range(150):\n file = os.memfd_create('')\n \
                  os.write(file, bytes(8 << 20)); socket.send_fds(pair[0], [b'.'], [file]); os.close(file)";
    assert_eq!(
        harness.python(script, Resources { files: 1024, ..LOW_LIMITS }).await.ended,
        ProgramExit::Limit(ExceededLimit::Memory(200))
    );
}
