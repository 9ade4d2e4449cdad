//! Microtome: a coordinator and one node that holds the slides. Only the node's resource usage is counted.

use std::{collections::BTreeMap, net::SocketAddr, path::Path, sync::Arc};

use anyhow::Context as _;
use microtome_client::{Client, FileSource};
use microtome_proto::{MaterialId, material::CreateMaterial};

use super::{ImageServer, ServerKind};
use crate::{
    load_generator::GetRequest,
    local_cluster::{Fleet, address_of},
    process::Usage,
    report::note,
    serving::workload::ImageSpec,
    slides::{InputSlide, SlideKind},
};

pub(crate) struct MicrotomeServer {
    fleet: Fleet,
    materials: BTreeMap<SlideKind, MaterialId>,
    address: SocketAddr,
}

impl MicrotomeServer {
    /// Starts a cluster in `folder` and uploads the slides to it.
    pub(crate) async fn start(program: &Path, folder: &Path, slides: &[InputSlide]) -> anyhow::Result<Self> {
        let fleet = Fleet::start(program, folder, 1).await?;
        let mut materials = BTreeMap::new();
        for slide in slides {
            note(&format!("uploading {}", slide.path.display()));
            materials.insert(slide.kind, put(&fleet.cluster, &slide.path).await?);
        }
        fleet.wait_until_idle().await?;
        let address = address_of(&fleet.nodes[0])?;
        Ok(MicrotomeServer { fleet, materials, address })
    }

    /// Restarts the node.
    pub(crate) fn restart(&mut self) -> anyhow::Result<()> {
        self.fleet.restart(0)
    }

    pub(crate) fn material(&self, slide: SlideKind) -> Option<&MaterialId> {
        self.materials.get(&slide)
    }
}

/// Uploads a file, to one node.
async fn put(cluster: &Client, file: &Path) -> anyhow::Result<MaterialId> {
    let source = FileSource::open(file)?;
    let size = microtome_client::Source::size(&source);
    let name = file.file_name().map_or("slide".into(), |name| name.to_string_lossy().into_owned());
    let request =
        CreateMaterial { name, size, media_type: None, blake3: None, population: Some(1), ..CreateMaterial::default() };
    let material = cluster.create_material(&request).await?;
    let uploaded = cluster.upload(&material, Arc::new(source), &|_| {}).await;
    uploaded.with_context(|| format!("cannot upload {}", file.display()))?;
    Ok(material.id)
}

impl ImageServer for MicrotomeServer {
    fn kind(&self) -> ServerKind {
        ServerKind::Microtome
    }

    fn name(&self) -> &str {
        "microtome"
    }

    fn address(&self) -> SocketAddr {
        self.address
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        Usage::of(self.fleet.nodes[0].id())
    }

    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest> {
        let id = self.materials.get(&slide)?;
        let path = match *image {
            ImageSpec::Native(tile) => format!("/tiles/{id}/0/{}_{}.jpg", tile.column, tile.row),
            // The tile route would pass it through without re-encoding.
            ImageSpec::Recoded(tile) => {
                let (x, y) = (tile.column * tile.side, tile.row * tile.side);
                format!("/regions/{id}?level=0&x={x}&y={y}&w={side}&h={side}&format=jpg", side = tile.side)
            }
            ImageSpec::DeepZoom { tile_size, overlap, level, column, row } => {
                format!("/dzi/{id}_files/{level}/{column}_{row}.jpg?tile_size={tile_size}&overlap={overlap}")
            }
            ImageSpec::Iiif { x, y, side, to } => format!("/iiif/3/{id}/{x},{y},{side},{side}/{to},/0/default.jpg"),
            ImageSpec::Region { level, x, y, side, encoding: form } => {
                let form = form.suffix();
                format!("/regions/{id}?level={level}&x={x}&y={y}&w={side}&h={side}&format={form}")
            }
        };
        Some(path.into())
    }
}
