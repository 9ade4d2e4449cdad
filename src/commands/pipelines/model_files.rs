//! Fetches a model's settings and weights from Hugging Face or from a folder. Its code is never fetched.

use crate::progress::Progress;
use anyhow::{Context as _, bail, ensure};
use microtome_outgoing_http::{clients, requests::follow};
use reqwest::StatusCode;
use serde_json::Value;
use std::{collections::BTreeSet, env, fs, io::Write as _, path::Path, time::Duration};

const TIMEOUT: Duration = Duration::from_mins(5);
const WEIGHT_INDEX: &str = "model.safetensors.index.json";

/// Returns the size of the weights in bytes.
pub(super) async fn fetch(model: &str, to: &Path) -> anyhow::Result<u64> {
    fs::create_dir_all(to)?;
    let get = async |name: &str| {
        fetch_file(model, name, to).await.with_context(|| format!("cannot fetch {name} of the model '{model}'"))
    };
    ensure!(
        get("config.json").await?.is_some(),
        "the model '{model}' has no config.json: name one that transformers or timm has saved"
    );
    get("preprocessor_config.json").await?;
    if let Some(len) = get("model.safetensors").await? {
        return Ok(len);
    }
    if get(WEIGHT_INDEX).await?.is_none() {
        return get("pytorch_model.bin")
            .await?
            .with_context(|| format!("the model '{model}' has neither model.safetensors nor pytorch_model.bin"));
    }
    let index: Value = serde_json::from_slice(&fs::read(to.join(WEIGHT_INDEX))?).context(WEIGHT_INDEX)?;
    let names: BTreeSet<_> =
        index["weight_map"].as_object().into_iter().flatten().filter_map(|(_, name)| name.as_str()).collect();
    let mut len = 0;
    for name in names {
        ensure!(
            name.ends_with(".safetensors") && !name.contains('/'),
            "{WEIGHT_INDEX} names {name:?}, which is not a file of weights"
        );
        len += get(name).await?.with_context(|| format!("the model '{model}' lacks {name}"))?;
    }
    Ok(len)
}

/// Returns the size, or `None` if the model has no such file.
async fn fetch_file(model: &str, name: &str, to: &Path) -> anyhow::Result<Option<u64>> {
    if Path::new(model).is_dir() {
        let from = Path::new(model).join(name);
        return Ok(from.exists().then(|| fs::copy(from, to.join(name))).transpose()?);
    }
    let repository =
        model.trim_start_matches("https://huggingface.co/").trim_start_matches("hf-hub:").trim_end_matches('/');
    let (repository, revision) = repository.split_once('@').unwrap_or((repository, "main"));
    ensure!(
        !repository.starts_with(['.', '/']) && repository.split('/').count() == 2,
        "it is neither a folder nor a name such as OWNER/MODEL"
    );
    let hub = env::var("HF_ENDPOINT").unwrap_or_else(|_| "https://huggingface.co".to_owned());
    let client = clients::outside().connect_timeout(TIMEOUT).read_timeout(TIMEOUT).build()?;
    let mut request = client.get(format!("{}/{repository}/resolve/{revision}/{name}", hub.trim_end_matches('/')));
    if let Ok(token) = env::var("HF_TOKEN") {
        request = request.bearer_auth(token.trim());
    }
    let response = follow(&client, request.build()?).await.with_context(|| format!("cannot read from {hub}"))?;
    let mut response = match response.status() {
        StatusCode::NOT_FOUND => return Ok(None),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            bail!("{hub} refuses it: check the name, or accept the model's terms there and set HF_TOKEN")
        }
        _ => response.error_for_status()?,
    };
    let (progress, mut file, mut len) =
        (Progress::of_bytes(name, response.content_length().unwrap_or(0)), fs::File::create(to.join(name))?, 0);
    while let Some(chunk) = response.chunk().await? {
        file.write_all(&chunk)?;
        len += chunk.len() as u64;
        progress.set(len);
    }
    Ok(Some(len))
}
