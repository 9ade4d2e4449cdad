//! Keys in decomposed (macOS) and composed Unicode form.

use super::address;
use crate::support::harness::{Cluster, noise};
use microtome_proto::{space::FilesQuery, tus::format_metadata};

/// 'é' as two characters and as one.
const DECOMPOSED: &str = "Cafe\u{301}";
const COMPOSED: &str = "Caf\u{e9}";

#[tokio::test(flavor = "multi_thread")]
async fn a_key_in_both_forms_of_unicode_is_one_file() {
    let cluster = Cluster::start(1, 1).await;
    let url = |space: &str, name: &str| address(&cluster, 0, space, &format!("{name}/{name}.svs"));
    let (first, second) = (noise(1_000, 1), noise(2_000, 2));
    let created = cluster.http.put(url(DECOMPOSED, DECOMPOSED)).body(first.clone()).send().await.unwrap();
    assert_eq!(created.status(), 201);
    assert_eq!(cluster.get(&url(COMPOSED, COMPOSED)).await, first);
    let replaced = cluster.http.put(url(COMPOSED, COMPOSED)).body(second.clone()).send().await.unwrap();
    assert_eq!(replaced.status(), 204, "it replaces the file");
    assert_eq!(cluster.get(&url(DECOMPOSED, DECOMPOSED)).await, second);

    // Upload by tus, then list with both forms of the prefix.
    let key = format!("{DECOMPOSED}/tus.bin");
    let metadata = format_metadata([("filename", DECOMPOSED), ("space", DECOMPOSED), ("key", &key)]);
    let create = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url));
    let create = create.header("Tus-Resumable", "1.0.0").header("Upload-Metadata", metadata).header("Upload-Length", 4);
    let upload = create.send().await.unwrap().headers()["location"].to_str().unwrap().to_owned();
    assert_eq!(cluster.patch(&upload, 0, b"last".to_vec()).await.status(), 204);
    let material = cluster.wait_until_arrived(&upload.rsplit('/').next().unwrap().parse().unwrap()).await;
    assert_eq!(material.name, DECOMPOSED);
    let expected = [format!("{COMPOSED}/{COMPOSED}.svs"), format!("{COMPOSED}/tus.bin")];
    for form in [COMPOSED, DECOMPOSED] {
        let query = FilesQuery { prefix: Some(format!("{form}/")), ..FilesQuery::default() };
        let files = cluster.client.files(form, &query).await.unwrap();
        assert_eq!(files.items.iter().map(|file| file.key.clone()).collect::<Vec<_>>(), expected, "{form:?}");
    }
    let gone = cluster.http.delete(url(COMPOSED, DECOMPOSED)).send().await.unwrap();
    assert_eq!(gone.status(), 204);
    assert_eq!(cluster.get_problem(&url(DECOMPOSED, COMPOSED)).await.0, 404);
}
