//! Tests unconfined mode, for machines without bubblewrap.

use crate::bench::{Bench, has_python, mount, settings};
use microtome_pipeline::{Ended, Limit, Sandbox};
use microtome_proto::pipeline::{Kind, Resources};
use std::fs;

async fn bench() -> Option<Bench> {
    Bench::of(Kind::Process, |settings| {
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
    let why = Sandbox::examine(&settings).await.offers(Kind::Process).unwrap_err();
    assert!(why.contains("install the package 'bubblewrap'"), "{why}");
    let sandbox = Sandbox::examine(&settings).await;
    assert!(sandbox.offers(Kind::Container).unwrap_err().contains("podman"));
    let modules = sandbox.offers(Kind::Wasm);
    assert!(cfg!(feature = "wasm") || modules.unwrap_err().contains("WebAssembly"));
    settings.unconfined = true;
    let sandbox = Sandbox::examine(&settings).await;
    assert!(sandbox.offers(Kind::Process).is_ok() && sandbox.notes()[0].contains("unconfined"), "{:?}", sandbox.notes());
}

#[tokio::test]
async fn unconfined_programs_can_access_only_their_own_files() {
    let Some(bench) = bench().await else { return };
    if !has_python() {
        return;
    }
    let secret = bench.dir.path().join("secret");
    fs::write(&secret, "of somebody else").unwrap();
    let script = format!(
        "cat data $MICROTOME_ROOT/inputs/slide.svs $MICROTOME_ROOT/pipeline/data; echo > $MICROTOME_ROOT/outputs/made; \
        cat '{}' /etc/shadow; echo > data; echo > /tmp/not-there; \
        /usr/bin/python3 -c 'import socket; socket.socket()'; unshare -U true; exit 3",
        secret.display()
    );
    let slide = bench.dir.path().join("slide");
    fs::write(&slide, "|slide|").unwrap();
    let came = bench
        .with(&["sh", "-c", &script], |task| {
            task.inputs = vec![mount(&slide, "slide.svs").unwrap()];
        })
        .await;
    assert_eq!((came.ended, &*came.stdout), (Ended::Code(3), "of the package|slide|of the package"));
    assert!(bench.outputs().join("made").exists());
    assert!(came.stderr.matches("ermission denied").count() >= 4, "{}", came.stderr);
    assert!(came.stderr.matches("not permitted").count() >= 2, "{}", came.stderr);
}

#[tokio::test]
async fn unconfined_programs_are_terminated_completely() {
    let Some(bench) = bench().await else { return };
    let few = Resources { time_s: 2, processes: 60, memory_mb: 200, ..Resources::default() };
    let daemon = "(setsid sh -c 'sleep 1000' &) & sleep 0.1; kill -9 $PPID; exit 7";
    assert_eq!(bench.script(daemon, few).await.ended, Ended::Code(7));
    assert_eq!(bench.script("setsid sleep 1000 & sleep 1000", few).await.ended, Ended::Limit(Limit::Time(2)));
    let many = "i=0; while [ $i -lt 100 ]; do sleep 1000 & i=$((i + 1)); done; wait";
    assert_eq!(bench.script(many, few).await.ended, Ended::Limit(Limit::Processes(60)));
}
