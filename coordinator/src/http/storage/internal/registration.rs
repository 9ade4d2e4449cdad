//! Registers nodes.

use crate::{
    control::{cluster, unreadable},
    core::data::{
        commands::{admission::AdmissionCommand, command::Command, nodes::NodeRegistration},
        records::{
            admission::{CredentialRecord, NodeCredentials},
            nodes::{Instances, NodeRecord, Nodes},
        },
        state::reader::TableReader as _,
    },
    http::{App, Shared, validate},
};
use axum::extract::State;
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    ClusterId, Code, NodeId, Problem, Timestamp,
    internal::{Register, Registered},
    limits::LABELS_MAX,
    node::NodeReport,
    protocol,
};

/// `POST /internal/v1/nodes`, for clusters without authentication.
pub(in crate::http) async fn register(
    State(app): Shared,
    Json(node): Json<Register>,
) -> Result<axum::Json<Registered>, Problem> {
    app.check_cluster_of(&node).await?;
    if app.auth.is_on() {
        let detail = format!("this cluster has authentication, so node {} must ask for its admission", node.name);
        return Err(Problem::new(Code::Forbidden, detail));
    }
    app.check_identity(&node, None).await?;
    let forget = match app.known_node(&node.instance)? {
        Some(KnownNode { id, credential: Some(_), .. }) => {
            Some(AdmissionCommand::SetCredential { node: id, credential: None })
        }
        _ => None,
    };
    app.register(node, forget).await.map(axum::Json)
}

pub(super) struct KnownNode {
    pub(super) id: NodeId,
    pub(super) record: NodeRecord,
    pub(super) credential: Option<CredentialRecord>,
}

impl App {
    /// Rejects a node that is malformed, of an incompatible version or of another cluster.
    pub(super) async fn check_cluster_of(&self, node: &Register) -> Result<(), Problem> {
        check_registration(node)?;
        self.check_protocol_of(&node.name, &node.report)?;
        self.group.linearize().await?;
        let own = self.cluster_id().inspect_err(|problem| {
            if let (Code::NotReady, Some(other)) = (problem.code, &node.cluster) {
                self.control.block_init(node, other);
            }
        })?;
        if let Some(other) = node.cluster.as_ref().filter(|other| **other != own) {
            let detail =
                format!("the data folder of node {} belongs to the cluster {other}, and this is {own}", node.name);
            return Err(Problem::new(Code::WrongCluster, detail));
        }
        Ok(())
    }

    pub(super) fn check_protocol_of(&self, name: &str, report: &NodeReport) -> Result<(), Problem> {
        match protocol::refusal(&format!("node {name}"), report.protocol, self.group.peers().protocol) {
            Some(detail) => Err(Problem::new(Code::VersionGap, detail)),
            None => Ok(()),
        }
    }

    pub(super) fn known_node(&self, instance: &String) -> Result<Option<KnownNode>, Problem> {
        self.read_state(|view| {
            let Some(id) = view.get_record::<Instances>(instance)? else { return Ok(None) };
            let credential = view.get_record::<NodeCredentials>(&id)?;
            Ok(view.get_record::<Nodes>(&id)?.map(|record| KnownNode { id, record, credential }))
        })
    }

    pub(super) async fn register(
        &self,
        node: Register,
        admission: Option<AdmissionCommand>,
    ) -> Result<Registered, Problem> {
        let warning = self.unmounted_disk_warning(&node)?;
        let mut commands = vec![Command::RegisterNode(NodeRegistration {
            instance: node.instance.clone(),
            name: node.name,
            url: node.url,
            zone: node.zone,
            labels: node.labels,
            version: node.version,
        })];
        commands.extend(admission.map(|command| Command::Admission(Box::new(command))));
        self.propose_together(None, commands).await?;
        let Some(KnownNode { id, .. }) = self.known_node(&node.instance)? else {
            return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
        };
        let now_ms = self.control.now_ms();
        self.public_urls.invalidate();
        self.control.observe(|observed| {
            observed.registered(&id, now_ms, Timestamp::now(), &node.report, self.control.timing());
            observed.started(&id, node.start);
        });
        self.control.wake();
        Ok(Registered {
            node: id,
            cluster: self.cluster_id()?,
            heartbeat_ms: self.config.heartbeat_ms,
            coordinators: self.group.urls(),
            protocol: self.group.peers().protocol,
            warning,
        })
    }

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
