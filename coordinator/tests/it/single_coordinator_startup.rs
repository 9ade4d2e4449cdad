//! A single coordinator: startup, restart and startup errors.

use crate::common::{FakeNode, Server, alone, code, created_on, http, small};
use microtome_coordinator::{Config, CoordinatorError, StoreError};
use microtome_data_folders::mount_check::RequireMount;
use microtome_proto::{
    cluster::Cluster,
    material::Material,
    token::{Claims, Role, Settings, now_s},
};
use reqwest::StatusCode;
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_a_restart() {
    let root = tempfile::tempdir().unwrap();
    let mut server = Server::start(Config { raft: small(), ..alone(root.path().join("one")) }).await.unwrap();
    server.ready().await;
    let before: Cluster = server.get("/v1/cluster").await;
    let node = FakeNode::join(&server, "node a").await;
    let mut materials = Vec::new();
    for n in 0..150 {
        materials.push(created_on(&node, &server, &format!("slide {n}"), &format!("k{n}")).await);
    }
    for damage in [None, Some("state"), Some("snapshots")] {
        server.stop().await;
        if let Some(part) = damage {
            fs::remove_dir_all(server.config.data_dir.join(part)).unwrap();
        }
        server.restart().await.unwrap();
        server.ready().await;
        let after: Cluster = server.get("/v1/cluster").await;
        assert_eq!((&after.id, after.materials, after.nodes), (&before.id, 150, 1));
        for material in &materials {
            let found: Material = server.get(&format!("/v1/materials/{}", material.id)).await;
            assert_eq!(found.replicas[0].node, node.id);
        }
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_and_a_port_have_one_owner() {
    let root = tempfile::tempdir().unwrap();
    let mut server = Server::start(alone(root.path().join("one"))).await.unwrap();
    let start_with = |change: &dyn Fn(&mut Config)| {
        let mut config = alone(root.path().join("one"));
        change(&mut config);
        Server::start(config)
    };
    let error = start_with(&|_| ()).await.err().unwrap();
    assert!(matches!(error, CoordinatorError::Store(StoreError::Locked(_))), "{error}");
    let taken = server.url.trim_start_matches("http://").to_owned();
    let error = start_with(&|config| config.listen = taken.clone()).await.err().unwrap();
    assert!(matches!(error, CoordinatorError::Listen(_)), "{error}");
    let error = start_with(&|config| config.listen = "0.0.0.0:0".to_owned()).await.err().unwrap();
    assert!(error.to_string().contains("secret"), "{error}");
    server.stop().await;
    let mount = RequireMount::At(root.path().join("disk"));
    let error = start_with(&|config| config.require_mount = Some(mount.clone())).await.err().unwrap();
    assert!(matches!(error, CoordinatorError::NotInitialised(_)), "{error}");
    let error = start_with(&|config| config.id = 2).await.err().unwrap();
    assert!(error.to_string().contains("belongs to coordinator 1"), "{error}");
    let error = start_with(&|config| config.cluster_name = "other".to_owned()).await.err().unwrap();
    assert!(error.to_string().contains("cluster 'microtome'"), "{error}");
    let log = server.config.data_dir.join("log/0000000000.log");
    fs::write(&log, b"nonsense").unwrap();
    let error = server.restart().await.unwrap_err();
    assert!(matches!(error, CoordinatorError::Store(StoreError::Damaged { .. })), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_enables_authentication() {
    let root = tempfile::tempdir().unwrap();
    let mut config = alone(root.path().join("one"));
    config.auth = Settings::of_secret("a secret of some length");
    let signer = config.auth.signer().unwrap().unwrap();
    let mut server = Server::start(config).await.unwrap();
    server.ready().await;
    let person = signer.sign(&Claims::new("somebody", Role::Administrator, now_s(), 60)).unwrap();
    let get = |path: &str, token: Option<&str>| {
        let request = http().get(format!("{}{path}", server.url));
        token.map_or(request.try_clone().unwrap(), |token| request.bearer_auth(token)).send()
    };
    assert_eq!(code(get("/v1/cluster", None).await.unwrap()).await, "unauthorized");
    let remove = http().post(format!("{}/v1/nodes/n-1/remove?force=true", server.url)).send().await.unwrap();
    assert_eq!(code(remove).await, "unauthorized");
    assert_eq!(get("/v1/cluster", Some(&person)).await.unwrap().status(), StatusCode::OK);
    let internal = "/internal/v1/raft/standing?of=2";
    assert_eq!(code(get(internal, None).await.unwrap()).await, "unauthorized");
    assert_eq!(code(get(internal, Some(&person)).await.unwrap()).await, "forbidden");
    server.stop().await;
}
