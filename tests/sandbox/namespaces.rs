//! Tests the namespaces and mounts of a process.

use crate::harness::{SandboxHarness, mount};
use microtome_pipeline::{ExtraMount, ProgramControl};
use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
};

const NAMESPACES: [&str; 7] = ["cgroup", "ipc", "mnt", "net", "pid", "user", "uts"];

#[tokio::test]
async fn a_program_shares_no_namespace_with_the_node() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let inside = harness.stdout_of("readlink /proc/self/ns/*").await;
    for name in NAMESPACES {
        let outside = fs::read_link(format!("/proc/self/ns/{name}")).unwrap();
        assert!(inside.contains(&format!("{name}:[")) && !inside.contains(outside.to_str().unwrap()), "{name}");
    }
}

#[tokio::test]
async fn a_symlink_does_not_lead_a_mount_point_to_the_host() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let [shared, outside] = ["shared", "outside"].map(|name| harness.dir.path().join(name));
    [&shared, &outside].iter().for_each(|folder| fs::create_dir(folder).unwrap());
    symlink(&outside, shared.join("absolute")).unwrap();
    symlink(format!("../../..{}", outside.display()), shared.join("relative")).unwrap();
    let control = ProgramControl::default();
    for link in ["absolute", "relative"] {
        let outcome = harness.execute(&["true"], &control, |task| {
            let nested = format!("/data/{link}/new");
            task.extra_mounts = vec![
                ExtraMount { from: shared.clone(), at: "/data".to_owned(), is_writable: true },
                ExtraMount { from: harness.package.folder.clone(), at: nested, is_writable: false },
            ];
        });
        let error = outcome.await.unwrap_err().to_string();
        assert!(error.contains(&format!("/data/{link}/new")), "{error}");
    }
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}

#[tokio::test]
async fn a_script_without_an_interpreter_line_is_found_in_the_path() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let script = harness.package.folder.join("greet");
    fs::write(&script, "printf hello").unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    let outcome = harness.with(&["greet"], |task| task.environment = vec![("PATH".to_owned(), "/pipeline".to_owned())]);
    assert_eq!(outcome.await.stdout, "hello");
}

#[tokio::test]
async fn the_most_inputs_are_mounted() {
    let Some(harness) = SandboxHarness::new().await else { return };
    let input = harness.package.folder.join("data");
    let inputs = (0..2000).map(|number| mount(&input, &number.to_string()).unwrap()).collect();
    let outcome =
        harness.with(&["sh", "-c", "ls /inputs | wc -l; cat /inputs/1999"], |task| task.inputs = inputs).await;
    assert_eq!(outcome.stdout, "2001\nof the package");
}
