//! Applies the manifests to a real Kubernetes API server on loopback. It has no nodes, so no pod starts.

use super::{VERSION, packaging, read, shell, write};
use crate::{
    Outcome,
    local_cluster::{microtome, succeed},
    step,
};
use std::{path::Path, process::Command};
use test_servers::{Process, Seen as _, eventually_blocking, free_port};

/// Rejects pods that need more privileges than the strictest standard allows.
const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: slides, labels: \
                         {pod-security.kubernetes.io/warn: restricted}}}";

pub(super) fn check(tools: &Path, work: &Path) -> Outcome {
    configuration(work)?;
    shell("openssl ecparam -name prime256v1 -genkey -noout -out key.pem; openssl rand -hex 16 > token", work)?;
    let token = read(&work.join("token"))?.trim().to_owned();
    write(&work.join("tokens.csv"), &format!("{token},test,test,system:masters\n"))?;
    write(&work.join("namespace.yaml"), NAMESPACE)?;
    let port = free_port();
    let log = work.join("kubernetes.log");

    // etcd names its Unix sockets like addresses.
    let mut etcd = Command::new(tools.join("etcd"));
    etcd.args(["--listen-client-urls=unix://etcd:1", "--advertise-client-urls=unix://etcd:1"]);
    let _etcd =
        Process::start(etcd.args(["--listen-peer-urls=unix://etcd:2", "--unsafe-no-fsync"]).current_dir(work), &log)?;
    let mut server = Command::new(tools.join("kube-apiserver"));
    server.args([
        "--etcd-servers=unix://etcd:1",
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--cert-dir=certificates",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC",
        "--service-account-issuer=test",
        "--service-account-key-file=key.pem",
        "--service-account-signing-key-file=key.pem",
        "--service-cluster-ip-range=192.0.2.0/24",
    ]);
    let server = Process::start(server.arg(format!("--secure-port={port}")).current_dir(work), &log)?;

    let kubectl = |arguments: &[&str]| {
        let mut kubectl = Command::new(tools.join("kubectl"));
        kubectl.args([
            "--kubeconfig=/dev/null",
            "--certificate-authority=certificates/apiserver.crt",
            "--token",
            &token,
        ]);
        kubectl.arg(format!("--server=https://127.0.0.1:{port}")).args(arguments).current_dir(work).env("HOME", work);
        kubectl
    };
    eventually_blocking("the Kubernetes API server is ready", || {
        let log = read(&log).seen()?;
        if server.has_exited() {
            return Some(Err(format!("the Kubernetes API server has ended:\n{log}")));
        }
        succeed(&mut kubectl(&["get", "--raw", "/readyz"]), "kubectl").seen().map(Ok)
    })?;
    succeed(&mut kubectl(&["create", "--filename", "namespace.yaml"]), "creating a namespace")?;
    let mut apply =
        kubectl(&["apply", "--namespace=slides", "--validate=strict", "--warnings-as-errors", "--kustomize"]);
    step("Kubernetes manifests", apply.arg(packaging("kubernetes")))
}

/// Checks the parts that Kubernetes does not interpret.
fn configuration(work: &Path) -> Outcome {
    if !read(&packaging("kubernetes/kustomization.yaml"))?.contains(&format!("newTag: {VERSION}\n")) {
        return Err(format!("set newTag to {VERSION} in packaging/kubernetes/kustomization.yaml"));
    }
    write(&work.join("secret"), "a secret of some length")?;
    let mut check = microtome(work);
    check.envs(["MICROTOME_AUTH_SECRET_FILE", "MICROTOME_AUTH_FIRST_PASSWORD_FILE"].map(|name| (name, "secret")));
    // As in the image.
    check.env("MICROTOME_COORDINATOR_LISTEN", "0.0.0.0:7400");
    succeed(check.args(["cluster", "check"]).arg(packaging("kubernetes/cluster.toml")), "the pods' configuration")
        .map(drop)
}
