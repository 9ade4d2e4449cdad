//! Tests unconfined mode, for machines without bubblewrap.

use crate::harness::{SandboxHarness, has_python, mount, settings};
use microtome_pipeline::{ExceededLimit, ProgramExit, Sandbox};
use microtome_proto::pipeline::{Kind, Resources};
use std::fs;

async fn harness() -> Option<SandboxHarness> {
    SandboxHarness::of(Kind::Process, |settings| {
        settings.bwrap = "/no/bwrap".into();
        settings.unconfined = true;
    })
    .await
}

#[tokio::test]
async fn unconfined_mode_must_be_enabled_explicitly() {
    let dir = tempfile::tempdir().unwrap();
    let mut settings = settings(dir.path());
    settings.bwrap = "/no/bwrap".into();
    let reason = Sandbox::probe(&settings).await.check_support(Kind::Process).unwrap_err();
    assert!(reason.contains("install the package 'bubblewrap'"), "{reason}");
    let sandbox = Sandbox::probe(&settings).await;
    assert!(sandbox.check_support(Kind::Container).unwrap_err().contains("podman"));
    let modules = sandbox.check_support(Kind::Wasm);
    assert!(cfg!(feature = "wasm") || modules.unwrap_err().contains("WebAssembly"));
    settings.unconfined = true;
    let sandbox = Sandbox::probe(&settings).await;
    assert!(
        sandbox.check_support(Kind::Process).is_ok() && sandbox.warnings()[0].contains("unconfined"),
        "{:?}",
        sandbox.warnings()
    );
}

#[tokio::test]
async fn unconfined_programs_can_access_only_their_own_files() {
    let Some(harness) = harness().await else { return };
    if !has_python() {
        return;
    }
    let secret = harness.dir.path().join("secret");
    fs::write(&secret, "of somebody else").unwrap();
    let script = format!(
        "cat data $MICROTOME_ROOT/inputs/slide.svs $MICROTOME_ROOT/pipeline/data; echo > $MICROTOME_ROOT/outputs/made; \
        cat '{}' /etc/shadow; echo > data; echo > /tmp/not-there; \
        /usr/bin/python3 -c 'import socket; socket.socket()'; unshare -U true; exit 3",
        secret.display()
    );
    let slide = harness.dir.path().join("slide");
    fs::write(&slide, "|slide|").unwrap();
    let outcome = harness
        .with(&["sh", "-c", &script], |task| {
            task.inputs = vec![mount(&slide, "slide.svs").unwrap()];
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stdout), (ProgramExit::Code(3), "of the package|slide|of the package"));
    assert!(harness.outputs().join("made").exists());
    assert!(outcome.stderr.matches("ermission denied").count() >= 4, "{}", outcome.stderr);
    assert!(outcome.stderr.matches("not permitted").count() >= 2, "{}", outcome.stderr);
}

#[tokio::test]
async fn unconfined_programs_are_terminated_completely() {
    let Some(harness) = harness().await else { return };
    let few = Resources { time_s: 2, processes: 60, memory_mb: 200, ..Resources::default() };
    let daemon = "(setsid sh -c 'sleep 1000' &) & sleep 0.1; kill -9 $PPID; exit 7";
    assert_eq!(harness.script(daemon, few).await.ended, ProgramExit::Code(7));
    assert_eq!(
        harness.script("setsid sleep 1000 & sleep 1000", few).await.ended,
        ProgramExit::Limit(ExceededLimit::Time(2))
    );
    let many = "i=0; while [ $i -lt 100 ]; do sleep 1000 & i=$((i + 1)); done; wait";
    assert_eq!(harness.script(many, few).await.ended, ProgramExit::Limit(ExceededLimit::Processes(60)));
}
