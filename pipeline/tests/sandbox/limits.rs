//! Tests that a program that exceeds a limit is terminated completely, and that the limit is reported.

use crate::bench::{Bench, has_python, until};
use microtome_pipeline::{Control, Ended, Limit, left_in};
use microtome_proto::pipeline::Resources;

const FEW: Resources = Resources { time_s: 60, cpu_s: 60, memory_mb: 200, processes: 60, files: 64, disk_mb: 20 };

#[tokio::test]
async fn a_fork_bomb_hits_the_process_limit() {
    let Some(bench) = Bench::new().await else { return };
    let came = bench.script("bomb() { bomb | bomb & }; bomb; wait; sleep 60", FEW).await;
    assert_eq!(came.ended, Ended::Limit(Limit::Processes(60)));
    assert_eq!(came.ended.to_string(), "it had more than 60 processes and threads and was terminated");
}

#[tokio::test]
async fn the_memory_limit_is_enforced() {
    let Some(bench) = Bench::new().await else { return };
    if !has_python() {
        return;
    }
    let came = bench.python("all = []\nwhile True: all.append(bytearray(1 << 20))", FEW).await;
    assert_eq!(came.ended, Ended::Limit(Limit::Memory(200)));
    // Each of its processes is small.
    let parts = "import os, time\nfor _ in range(8): os.fork()\nkept = bytearray(1 << 20)\ntime.sleep(60)";
    let came = bench.python(parts, Resources { processes: 1000, ..FEW }).await;
    assert_eq!(came.ended, Ended::Limit(Limit::Memory(200)));
}

#[tokio::test]
async fn memory_that_processes_share_counts_once() {
    let Some(bench) = Bench::new().await else { return };
    if !has_python() {
        return;
    }
    let script = "import os, time\nkept = bytearray(b'x' * (100 << 20))\nfor _ in range(2): os.fork()\ntime.sleep(0.5)";
    assert_eq!(bench.python(script, FEW).await.ended, Ended::Code(0));
}

#[tokio::test]
async fn the_disk_limit_is_enforced() {
    let Some(bench) = Bench::new().await else { return };
    if !has_python() {
        return;
    }
    let nameless =
        "import os, tempfile\nfile = tempfile.TemporaryFile()\nwhile True: file.write(bytes(1 << 16)); file.flush()";
    for script in [
        "cat /dev/zero > /outputs/large",
        "while :; do i=$((i + 1)); head -c 1000000 /dev/zero > /tmp/$i || exit 0; done",
        // Exits successfully before the first check.
        "for i in 1 2 3; do head -c 9000000 /dev/zero > /dev/shm/$i; done; exit 0",
        &format!("python3 -c '{nameless}'"),
    ] {
        let came = bench.script(script, FEW).await;
        assert_eq!(came.ended, Ended::Limit(Limit::Disk(20)), "{script}: {came:?}");
    }
    let deep = bench.script("cd /outputs; while mkdir d; do cd d; done", FEW).await;
    assert_eq!(deep.ended, Ended::Limit(Limit::Depth(100)));
}

#[tokio::test]
async fn the_time_limit_is_enforced() {
    let Some(bench) = Bench::new().await else { return };
    let came = bench.script("sleep 1000", Resources { time_s: 1, ..FEW }).await;
    assert_eq!(came.ended, Ended::Limit(Limit::Time(1)));
}

#[tokio::test]
async fn the_cpu_limit_is_enforced() {
    let Some(bench) = Bench::new().await else { return };
    let count = "i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done";
    for script in [
        "while :; do :; done".to_owned(),
        format!("while :; do ({count}); done"),
        format!("while :; do ({count}) & wait; done"),
    ] {
        let came = bench.script(&script, Resources { cpu_s: 1, ..FEW }).await;
        assert_eq!(came.ended, Ended::Limit(Limit::Cpu(1)), "{script}");
    }
}

#[tokio::test]
async fn the_open_file_limit_is_enforced() {
    let Some(bench) = Bench::new().await else { return };
    if !has_python() {
        return;
    }
    let came = bench.python("all = [open('/dev/null') for _ in range(100)]", FEW).await;
    assert!(came.ended == Ended::Code(1) && came.stderr.contains("Too many open files"), "{came:?}");
}

#[tokio::test]
async fn a_gigabyte_of_output_is_truncated() {
    let Some(bench) = Bench::new().await else { return };
    let came = bench.script("echo first; head -c 1000000000 /dev/zero; echo last; echo heard >&2", FEW).await;
    assert_eq!((came.ended, &*came.stderr), (Ended::Code(0), "heard"));
    assert!(came.stdout.starts_with("first") && came.stdout.ends_with("last"));
    assert!(came.stdout.contains("[… 994757131 bytes are left out here …]"));
    let file = std::fs::metadata(bench.dir.path().join("stdout")).unwrap();
    assert!(file.len() < 6 << 20, "{}", file.len());
}

#[tokio::test]
async fn a_pause_does_not_count_towards_the_time_limit() {
    let Some(bench) = Bench::new().await else { return };
    let control = Control::default();
    let command = ["sh", "-c", "sleep 1 & sleep 1 & echo > /outputs/begun; wait; echo > /outputs/done"];
    let running = bench.carry_out(&command, &control, |task| task.resources = Resources { time_s: 3, ..FEW });
    let turning = async {
        until("it begins", || bench.outputs().join("begun").exists()).await;
        control.pause();
        until("it is paused", || bench.running().len() >= 3 && bench.is_halted()).await;
        // Longer than the time limit.
        tokio::time::sleep(std::time::Duration::from_secs(3)).await;
        assert!(bench.is_halted() && !bench.outputs().join("done").exists());
        control.resume();
    };
    let (came, ()) = tokio::join!(running, turning);
    assert_eq!(came.unwrap().ended, Ended::Code(0));
    assert_eq!(left_in(&bench.outputs()).unwrap().len(), 2);
}
