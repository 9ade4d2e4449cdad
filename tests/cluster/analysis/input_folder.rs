//! Pipelines that take a folder.

use super::{has_sandbox, install, log, wait_for_end};
use crate::support::harness::Cluster;
use microtome_proto::{
    batch::CreateBatch,
    limits::RUN_INPUTS_MAX,
    page::PageQuery,
    run::{CreateRun, RunState},
};
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_with_more_files_than_a_run_has_inputs_is_analysed_as_one_tree() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 2).await;
    let script = "cd /inputs/folder; touch new 2>/dev/null; grep -r . | LC_ALL=C sort";
    install(&cluster, "tree", script, "input_folder = true");
    let mut expected = Vec::new();
    for number in 0..=RUN_INPUTS_MAX {
        let name = format!("Data/C{}.1/s_{}.bcl", number / 20, number % 20);
        let path = cluster.dir.path().join("runs/M1").join(&name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, number.to_string()).unwrap();
        expected.push(format!("{name}:{number}\n"));
    }
    expected.sort();
    let succeed = |line: &str| {
        let output = cluster.command(&line.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    };
    // With one replica of each file, the run's node has to download some of them.
    succeed("put runs/M1 --space lab --population 1");
    succeed("put tree/main.sh --space lab --path M10/outside");
    succeed("watch runs --as-folders --space lab --run tree --settled 1s --once");

    let run = cluster.client.runs(&PageQuery::default()).await.unwrap().items.remove(0);
    let run = wait_for_end(&cluster, &run.id).await;
    assert!(run.state == RunState::Done && run.bytes_moved > 0, "{run:?}");
    assert_eq!(log(&cluster, &run.id, false).await, expected.concat());

    // This is the same folder, without M10.
    let batch = CreateBatch {
        space: Some("lab".to_owned()),
        prefix: "M1".to_owned(),
        whole_names: true,
        ..CreateBatch::of("tree", Vec::new())
    };
    let unchanged = cluster.client.create_batch(&batch).await.unwrap();
    assert_eq!((unchanged.runs.total, unchanged.runs.earlier), (1, 1), "nothing to do is a success");
    succeed("put runs/M1/Data/C0.1/s_1.bcl --space lab --path M1/Data/C0.1/s_0.bcl");
    let changed = cluster.client.create_batch(&batch).await.unwrap();
    assert_eq!((changed.runs.total, changed.runs.earlier), (1, 0));

    let single = cluster.client.create_run(&CreateRun::of("tree", run.inputs)).await.unwrap_err();
    assert!(single.to_string().contains("takes a folder"), "{single}");
}
