//! Registers nodes.

use crate::{
    control::{cluster, unreadable},
    core::{command::Command, nodes::commands::NodeRegistration, outcome::Outcome},
    http::{App, Shared, validate},
};
use axum::extract::State;
use microtome_proto::{
    ClusterId, Code, Problem, Timestamp,
    internal::{Register, Registered},
    limits::LABELS_MAX,
    protocol,
};
use microtome_server::extract::Json;

/// `POST /internal/v1/nodes`.
pub(in crate::http) async fn register(
    State(app): Shared,
    Json(node): Json<Register>,
) -> Result<axum::Json<Registered>, Problem> {
    check_registration(&node)?;
    let own_protocol = app.group.peers().protocol;
    if !protocol::work_together(node.protocol, own_protocol) {
        let detail = format!("node {} speaks protocol {}, the coordinators {own_protocol}", node.name, node.protocol);
        return Err(Problem::new(Code::VersionGap, detail));
    }
    app.group.linearize().await?;
    let own = app.cluster_id().inspect_err(|problem| {
        if let (Code::NotReady, Some(other)) = (problem.code, &node.cluster) {
            app.control.block_init(&node, other);
        }
    })?;
    if let Some(other) = node.cluster.as_ref().filter(|other| **other != own) {
        let detail = format!("the data folder of node {} belongs to the cluster {other}, and this is {own}", node.name);
        return Err(Problem::new(Code::WrongCluster, detail));
    }
    app.check_identity(&node).await?;
    let warning = app.unmounted_disk_warning(&node)?;
    let command = Command::RegisterNode(NodeRegistration {
        instance: node.instance,
        name: node.name,
        url: node.url,
        zone: node.zone,
        labels: node.labels,
        version: node.version,
    });
    let Outcome::Node { node: id } = app.group.propose(command).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    let (now_ms, timing) = (app.control.now_ms(), *app.control.timing());
    app.public_urls.invalidate();
    app.control.observe(|observed| {
        observed.registered(&id, now_ms, Timestamp::now(), &node.report, &timing);
        observed.started(&id, node.start);
    });
    app.control.wake();
    Ok(axum::Json(Registered {
        node: id,
        cluster: own,
        heartbeat_ms: app.config.heartbeat_ms,
        coordinators: app.group.urls(),
        protocol: protocol::for_handshake(own_protocol),
        warning,
    }))
}

impl App {
    fn cluster_id(&self) -> Result<ClusterId, Problem> {
        let found = self.group.read(cluster).map_err(|error| unreadable(&error))?;
        found.ok_or_else(|| Problem::new(Code::NotReady, self.uninitialised_reason()))
    }
}

fn check_registration(node: &Register) -> Result<(), Problem> {
    let digits = node.instance.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte));
    if node.instance.len() != 32 || !digits {
        return Err(validate::bad_request("instance must be 32 hexadecimal digits"));
    }
    validate::name("name", &node.name)?;
    validate::base_url(&node.url)?;
    validate::name("version", &node.version)?;
    node.zone.as_deref().map_or(Ok(()), |zone| validate::name("zone", zone))?;
    if node.labels.len() > LABELS_MAX {
        return Err(validate::bad_request(format!("{} labels: at most {LABELS_MAX} are allowed", node.labels.len())));
    }
    for (key, value) in &node.labels {
        validate::name("a label's name", key)?;
        if !value.is_empty() {
            validate::name("a label's value", value)?;
        }
    }
    Ok(())
}
