//! Sends a few small slides as a scanner would, for an intake rule to file and check.

use microtome_client::{Client, FileSource, Source};
use microtome_proto::{
    Code,
    account::{CreateTeam, CreateUser},
    intake::{IntakeRule, NameExample},
    material::CreateMaterial,
};
use microtome_slide::synthetic;
use std::{path::Path, sync::Arc};

const SPACE: &str = "scanner";
/// The last two are a rescan, and a slide that needs a case.
const NAMES: [&str; 6] = [
    "S26-01234_A1_HE.svs",
    "S26-01234_A2_HE.svs",
    "S26-01235_A1_HE.svs",
    "S26-01236_B1_HE.svs",
    "S26-01235_A1_HE_rescan.svs",
    "scan_0042.svs",
];

pub(super) async fn send(client: &Client, folder: &Path) -> anyhow::Result<()> {
    let user = CreateUser { name: SPACE.to_owned(), service: true, ..CreateUser::default() };
    let user = match client.create_user(&user).await {
        // The folder is from an earlier start.
        Err(error) if error.code() == Some(Code::Conflict) => return Ok(()),
        created => created?,
    };
    let team = client.create_team(&CreateTeam { name: "Histology".to_owned(), administrator: Some(user.name) }).await?;
    let [part, block, stain] = ["A", "1", "HE"].map(|piece| Some(piece.to_owned()));
    let examples =
        vec![NameExample { text: NAMES[0].to_owned(), accession: "S26-01234".to_owned(), part, block, stain }];
    client
        .set_intake_rule(&team.id, &IntakeRule { examples, spaces: vec![SPACE.to_owned()], ..IntakeRule::default() })
        .await?;
    for (name, seed) in NAMES.into_iter().zip(2..) {
        let (path, options) = (folder.join(name), synthetic::Options { width: 2_000, height: 1_500, seed });
        let path =
            tokio::task::spawn_blocking(move || synthetic::write(&path, &options, &mut |_| {}).map(|_| path)).await??;
        let source = Arc::new(FileSource::open(&path)?);
        let request = CreateMaterial {
            name: name.to_owned(),
            size: source.size(),
            space: Some(SPACE.to_owned()),
            ..CreateMaterial::default()
        };
        client.upload(&client.create_material(&request).await?, source, &|_| {}).await?;
    }
    Ok(())
}
