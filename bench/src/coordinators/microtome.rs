//! Microtome's coordinators and their smallest meaningful write: renaming a material.

use super::{
    member_address::MemberAddress,
    write_client::Writes,
    write_values::{KEYS, VALUES, value},
};
use crate::{load_generator, local_cluster};
use microtome_client::Client;
use microtome_proto::{MaterialId, material::CreateMaterial};
use std::{
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use test_servers::Server;

const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct WriteFixture {
    pub(super) node: Server,
    pub(super) writes: Writes,
}

/// Starts a coordinator of the group.
pub(super) fn start(
    program: &Path,
    folder: &Path,
    addresses: &[MemberAddress],
    index: usize,
) -> anyhow::Result<Server> {
    let id = (index + 1).to_string();
    let members: Vec<_> =
        addresses.iter().enumerate().map(|(at, address)| format!("{}=http://{}", at + 1, address.clients)).collect();
    let mut arguments = vec!["coordinator", "--id", &id];
    for member in &members {
        arguments.extend(["--coordinator", member.as_str()]);
    }
    let mut server = Server::isolated(program, folder, &format!("coordinator-{id}"), &arguments);
    server.url = format!("http://{}", addresses[index].clients);
    local_cluster::start(server)
}

/// Starts a node and creates the materials to rename.
pub(super) async fn prepare(
    program: &Path,
    folder: &Path,
    addresses: &[MemberAddress],
) -> anyhow::Result<WriteFixture> {
    let urls: Vec<String> = addresses.iter().map(|address| format!("http://{}", address.clients)).collect();
    let node = local_cluster::start_node(program, 1, folder, &urls[0])?;
    let cluster = Client::new(urls, None);
    let mut materials = Vec::new();
    let started = Instant::now();
    while materials.len() < KEYS {
        let (name, population) = (format!("slide-{}.svs", materials.len()), Some(1));
        let request = CreateMaterial {
            name,
            size: 1 << 20,
            media_type: None,
            blake3: None,
            population,
            ..CreateMaterial::default()
        };
        match cluster.create_material(&request).await {
            Ok(material) => materials.push(material.id),
            Err(error) if started.elapsed() > JOIN_TIMEOUT => return Err(error.into()),
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
    Ok(WriteFixture { node, writes: Writes::Patch(rename_requests(&materials)) })
}

/// Builds rename requests. Consecutive requests for a material use different names.
pub(super) fn rename_requests(materials: &[MaterialId]) -> Arc<Vec<Vec<u8>>> {
    let one = |(number, material): (usize, &MaterialId)| {
        let body = format!("{{\"name\":\"{}\"}}", value(number));
        format!(
            "PATCH /v1/materials/{material} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .into_bytes()
    };
    let all = (0..VALUES).flat_map(|_| materials).enumerate();
    Arc::new(all.map(one).collect())
}

/// Returns the index of the leader, according to the first member.
pub(super) fn leader(addresses: &[MemberAddress]) -> io::Result<Option<usize>> {
    let request = b"GET /v1/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let response = load_generator::once(addresses[0].clients, request)?;
    let cluster: microtome_proto::cluster::Cluster = serde_json::from_slice(&response)?;
    Ok(usize::try_from(cluster.leader).ok().and_then(|id| id.checked_sub(1)))
}
