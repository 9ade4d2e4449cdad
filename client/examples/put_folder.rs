//! Uploads a folder to a space: `put_folder URL FOLDER SPACE`.

use microtome_client::{
    Client, TlsConfig,
    transfer::{
        Context,
        put::{self, PutOptions, Stored},
    },
};
use std::{env, path::Path, sync::Arc};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Ok([server, folder, space]) = <[String; 3]>::try_from(Vec::from_iter(env::args().skip(1))) else {
        anyhow::bail!("usage: put_folder URL FOLDER SPACE");
    };
    let client =
        Client::encrypted(vec![server.clone()], Arc::new(|| env::var("MICROTOME_TOKEN").ok()), TlsConfig::by_machine());
    let context = Context::new(client, &[server], Arc::new(()));
    let options = PutOptions { space: Some(space), ..PutOptions::default() };
    match put::store(&context, &options, Path::new(&folder)).await? {
        Stored::File(_) => Ok(()),
        Stored::Folder(report) => report.into_result(),
    }
}
