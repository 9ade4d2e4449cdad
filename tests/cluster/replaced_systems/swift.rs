//! Envinorma's scripts use python-swiftclient.

use super::{SECRET, token_of};
use crate::{
    cluster::{has_python, python},
    support::harness::{Cluster, loopback},
};
use microtome_proto::{space::PatchSpace, token::Role};
use std::process::Command;

#[tokio::test(flavor = "multi_thread")]
async fn python_swiftclient_works_with_the_leader_and_with_a_follower() {
    if !has_python() {
        return;
    }
    let python = python::venv(&["python-swiftclient==4.11.0"]).unwrap();
    let hosts = loopback(4);
    let cluster = Cluster::start_at(&hosts[..3], &hosts[3..], Some(SECRET)).await;
    cluster.client.put_space("ap", &PatchSpace::default()).await.unwrap();
    for coordinator in &cluster.coordinators {
        let output = Command::new(&python)
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/replaced_systems/swift_client.py"))
            .current_dir(cluster.dir.path())
            .env("OS_STORAGE_URL", format!("{}/swift/v1", coordinator.url))
            .env("OS_AUTH_TOKEN", token_of(Role::Member, "data-tasks", "ap"))
            .env("OUTSIDER_TOKEN", token_of(Role::Member, "outsider", "other"))
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
