//! API methods for nodes, coordinators, rebalancing, alerts and backups.

use crate::{ByteStream, Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    CoordinatorId, MaterialId, NodeId,
    alert::Alerts,
    backup::BackupCheck,
    cluster::{AddCoordinator, Bandwidth, Cluster as ClusterInfo, Coordinator},
    evidence::Evidence,
    node::{Candidate, Node},
    node_operation::{
        BeginMaintenance, MaintenanceResult, NodeOperationResult, Operation, OperationOptions, RebalanceResult,
    },
    page::{Page, PageQuery},
    placement::{PlacementExplanation, PlacementStatus, PopulationChange, SetPopulation},
};

impl Client {
    /// Fetches a page of `GET /v1/nodes`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn nodes(&self, query: &PageQuery) -> Result<Page<Node>, ClientError> {
        self.page(generated_requests::list_nodes(), query).await
    }

    /// `GET /v1/nodes/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn node(&self, id: &NodeId) -> Result<Node, ClientError> {
        self.send_json(&generated_requests::show_node(id)).await
    }

    /// `POST /v1/nodes/{id}/{cordon|uncordon|drain|remove}`. Idempotent.
    ///
    /// # Errors
    /// `conflict` if bytes would be lost, `gone` if the node was removed.
    pub async fn operate(
        &self,
        id: &NodeId,
        operation: Operation,
        options: OperationOptions,
    ) -> Result<NodeOperationResult, ClientError> {
        let call = match operation {
            Operation::Cordon => generated_requests::cordon_node(id),
            Operation::Uncordon => generated_requests::uncordon_node(id),
            Operation::Drain => generated_requests::drain_node(id),
            Operation::Remove => generated_requests::remove_node(id),
        };
        self.send_json(&call.options(options)).await
    }

    /// `POST /v1/nodes/{id}/maintenance`: for `for_s` seconds, downtime of the node does not trigger repair.
    ///
    /// # Errors
    /// `gone` if the node was removed.
    pub async fn begin_maintenance(
        &self,
        id: &NodeId,
        for_s: u64,
        options: OperationOptions,
    ) -> Result<MaintenanceResult, ClientError> {
        self.send_json(&generated_requests::begin_maintenance(id, &BeginMaintenance { for_s })?.options(options)).await
    }

    /// `DELETE /v1/nodes/{id}/maintenance`: ends the maintenance window.
    ///
    /// # Errors
    /// `gone` if the node was removed.
    pub async fn end_maintenance(
        &self,
        id: &NodeId,
        options: OperationOptions,
    ) -> Result<MaintenanceResult, ClientError> {
        self.send_json(&generated_requests::end_maintenance(id).options(options)).await
    }

    /// `POST /v1/cluster/rebalance`: moves replicas until disk usage is even.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn rebalance(&self, options: OperationOptions) -> Result<RebalanceResult, ClientError> {
        self.send_json(&generated_requests::rebalance().options(options)).await
    }

    /// `DELETE /v1/cluster/rebalance`: stops rebalancing.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn stop_rebalance(&self) -> Result<(), ClientError> {
        self.send(&generated_requests::leave_as_it_is()).await.map(|_| ())
    }

    /// Returns the limits on background transfers.
    ///
    /// # Errors
    /// `not_found` from versions that have none.
    pub async fn bandwidth(&self) -> Result<Bandwidth, ClientError> {
        self.send_json(&generated_requests::show_bandwidth()).await
    }

    /// Replaces them.
    ///
    /// # Errors
    /// `bad_request` for a limit below [`Bandwidth::MIN`].
    pub async fn set_bandwidth(&self, limits: &Bandwidth) -> Result<Bandwidth, ClientError> {
        self.send_json(&generated_requests::set_bandwidth(limits)?).await
    }

    /// Returns the candidate nodes for an upload of `size` bytes, best first.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn candidates(&self, size: u64) -> Result<Page<Candidate>, ClientError> {
        self.send_json(&generated_requests::list_candidates().query("size", Some(size))).await
    }

    /// `GET /v1/cluster`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn cluster(&self) -> Result<ClusterInfo, ClientError> {
        self.send_json(&generated_requests::show_cluster()).await
    }

    /// `POST /v1/coordinators`: adds a coordinator and returns all members. Repeating the call resumes it.
    ///
    /// # Errors
    /// `conflict` if the ID or URL is taken, or no coordinator with an empty data folder runs at the URL.
    pub async fn add_coordinator(
        &self,
        new: &AddCoordinator,
        options: OperationOptions,
    ) -> Result<Vec<Coordinator>, ClientError> {
        self.send_json(&generated_requests::add_coordinator(new)?.options(options)).await
    }

    /// `DELETE /v1/coordinators/{id}`: removes a coordinator and returns the remaining members.
    ///
    /// # Errors
    /// `conflict` if the cluster could not continue without it.
    pub async fn remove_coordinator(
        &self,
        id: CoordinatorId,
        options: OperationOptions,
    ) -> Result<Vec<Coordinator>, ClientError> {
        self.send_json(&generated_requests::remove_coordinator(id).options(options)).await
    }

    /// `GET /v1/cluster/placement`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn placement(&self) -> Result<PlacementStatus, ClientError> {
        self.send_json(&generated_requests::show_placement()).await
    }

    /// `GET /v1/cluster/placement/{id}`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn explain_placement(&self, id: &MaterialId) -> Result<PlacementExplanation, ClientError> {
        self.send_json(&generated_requests::explain_placement(id)).await
    }

    /// `POST /v1/cluster/population`: handles the next page of materials.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn set_population(
        &self,
        request: &SetPopulation,
        options: OperationOptions,
    ) -> Result<PopulationChange, ClientError> {
        self.send_json(&generated_requests::set_population(request)?.options(options)).await
    }

    /// `GET /v1/alerts`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn alerts(&self) -> Result<Alerts, ClientError> {
        self.send_json(&generated_requests::list_alerts()).await
    }

    /// `POST /v1/alerts/test`: sends a test message to each recipient of alerts, and tries each identity provider.
    ///
    /// # Errors
    /// As [`Client::alerts`].
    pub async fn test_services(&self, forget: bool) -> Result<Vec<Evidence>, ClientError> {
        self.send_json(&generated_requests::test_services().query("forget", Some(forget))).await
    }

    /// `GET /v1/cluster/backup`: streams a backup file, which ends with a hash of its contents.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn backup(&self) -> Result<ByteStream, ClientError> {
        self.stream(generated_requests::back_up_cluster()).await
    }

    /// `POST /v1/cluster/backup/check`: reports whether a backup file can be read.
    ///
    /// # Errors
    /// `conflict` if the backup is from another cluster.
    pub async fn report_backup_check(&self, check: &BackupCheck) -> Result<(), ClientError> {
        self.send(&generated_requests::report_backup_check(check)?).await.map(drop)
    }
}

impl Call {
    /// Adds the `dry_run` and `force` parameters.
    fn options(self, options: OperationOptions) -> Self {
        self.query("dry_run", options.dry_run.then_some(true)).query("force", options.force.then_some(true))
    }
}
