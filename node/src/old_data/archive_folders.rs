//! Up to version 0.8.0, an archive's folder `Präparate` in a bucket became `Pr%C3%A4parate`.

use futures_util::StreamExt as _;
use object_store::{ObjectStore as _, aws::AmazonS3, path::Path};

/// Returns the folder as it is written, or its encoded form if that has objects. Blocks.
pub(crate) fn folder_in(client: &AmazonS3, prefix: &str) -> object_store::Result<Path> {
    let encoded = Path::from(prefix);
    let Ok(written) = Path::parse(prefix) else { return Ok(encoded) };
    if written == encoded {
        return Ok(written);
    }
    let first = tokio::runtime::Handle::current().block_on(client.list(Some(&encoded)).next()).transpose()?;
    Ok(if first.is_some() { encoded } else { written })
}
