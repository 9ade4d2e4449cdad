//! Policies that hide labels and identifiers: what every protocol gives out, and to whom they apply.

use super::{
    SECRET, call_api, get, new_user,
    share_links::{fetch, links, put, run, share, status},
    start_with_auth,
};
use crate::{
    cluster::slides_of_several_files::write_mirax,
    support::{
        harness::{Cluster, blake3, eventually, token},
        slides,
    },
};
use microtome_slide::Slide;
use serde_json::{Value, json};
use std::sync::Arc;
use test_servers::saw;

const NAME: &str = "S26-1202 Doe.svs";

/// Stores a slide in the space `lab`, and returns its id and bytes.
fn put_slide(cluster: &Cluster) -> (String, Vec<u8>) {
    let bytes = slides::generate(cluster.dir.path(), 700, 500).1;
    (put(cluster, NAME, &bytes, &["--space", "lab", "--path", "Doe/", "--population", "1"]), bytes)
}

async fn json_at(url: &str) -> Value {
    fetch(url, &[]).await.error_for_status().unwrap().json().await.unwrap()
}

/// Returns the status, and the headers followed by the body.
async fn everything(url: &str) -> (u16, Vec<u8>) {
    let response = fetch(url, &[]).await;
    let (status, headers) = (response.status().as_u16(), format!("{:?}", response.headers()));
    (status, [headers.as_bytes(), &response.bytes().await.unwrap()].concat())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_protocol_of_a_de_identified_link_reveals_an_original_value() {
    let cluster = start_with_auth(1, 2).await;
    let (id, original) = put_slide(&cluster);
    put(&cluster, "Doe report.pdf", b"%PDF", &["--space", "lab"]);
    let listed = cluster.command_json(&["slides", "identifiers", NAME]);
    let listed = listed["identifiers"].as_array().unwrap();
    assert!(listed.iter().any(|found| found["name"] == "label image"), "{listed:?}");
    let values = listed.iter().map(|found| found["value"].as_str().unwrap()).filter(|value| value.len() >= 8);
    let hash = blake3(&original);
    let secrets: Vec<_> = values.chain(["S26-1202", "Doe", &id, &hash[..16]]).collect();

    let (_, url) = share(&cluster, &["lab", "--hide", "identifiers"]);
    let [name] = &links(&url).await[..] else { panic!("only the slide is listed") };
    assert!(name.starts_with("slide-") && name.ends_with(".svs"), "{name}");
    assert_ne!(links(&share(&cluster, &["lab", "--hide", "identifiers"]).1).await[0], *name);
    let path = &url[url.find("/t/").unwrap()..url.len() - "files/".len()];
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        let link = format!("{}{path}", server.url);
        let series = &json_at(&format!("{link}dicomweb/series")).await[0];
        let [study, series] = ["0020000D", "0020000E"].map(|tag| series[tag]["Value"][0].as_str().unwrap().to_owned());
        for (expected, rest) in [
            (200, "files/".to_owned()),
            (200, format!("files/{name}")),
            (200, format!("refs/{name}.json")),
            (200, format!("slides/{name}/-/slide")),
            (200, format!("slides/{name}/-/tiles/0/0_0.jpg")),
            (200, format!("slides/{name}/-/region?level=0&x=0&y=0&w=9&h=9&format=png")),
            (200, format!("zarr/{name}.zarr/.zattrs")),
            (200, format!("zarr3/{name}.zarr/0/c/0/0/0")),
            (200, "dicomweb/studies".to_owned()),
            (200, format!("dicomweb/studies/{study}/metadata")),
            (200, format!("dicomweb/studies/{study}/series/{series}/thumbnail")),
            (403, format!("slides/{name}/-/slide?image=1")),
            (404, format!("slides/{name}/-/associated/label")),
            (404, format!("slides/{name}/-/tiles/9/0_0.jpg")),
        ] {
            let (status, given) = everything(&format!("{link}{rest}")).await;
            assert_eq!(status, expected, "{rest}");
            let is_given = |secret: &&&str| given.windows(secret.len()).any(|window| window == secret.as_bytes());
            assert_eq!(secrets.iter().find(is_given), None, "{rest}");
        }
        assert_eq!(status(&format!("{link}files/Doe/{NAME}")).await, 404);
        assert_eq!(json_at(&format!("{link}dicomweb/studies?PatientID=*Doe*")).await, json!([]));
        assert!(!json_at(&format!("{link}dicomweb/instances")).await.to_string().contains("LABEL"));
    }

    let redacted = fetch(&format!("{url}{name}"), &[]).await.bytes().await.unwrap();
    let part = fetch(&format!("{url}{name}"), &[("range", "bytes=3-99999")]).await.bytes().await.unwrap();
    assert!(redacted.len() == original.len() && redacted[3..].starts_with(&part));
    let [original, redacted] = [original, redacted.to_vec()].map(|bytes| Slide::open(Arc::new(bytes)).unwrap());
    assert!(redacted.associated().iter().all(|image| image.name == "thumbnail"));
    assert!(original.region(0, 0, 0, 700, 500).unwrap() == redacted.region(0, 0, 0, 700, 500).unwrap());
}

/// Any picture counted as a slide, so a scanned report was given out.
#[tokio::test(flavor = "multi_thread")]
async fn a_policy_does_not_give_out_a_picture_whatever_its_name() {
    let cluster = start_with_auth(1, 1).await;
    put_slide(&cluster);
    let (_, plain) = share(&cluster, &["lab"]);
    let label = plain.replace("/files/", &format!("/slides/Doe/{NAME}/-/associated/label"));
    let photo = fetch(&label, &[]).await.bytes().await.unwrap();
    for name in ["photo.jpg", "photo.svs"] {
        put(&cluster, name, &photo, &["--space", "lab", "--path", name]);
    }
    assert!(cluster.command_json(&["slides", "identifiers", "photo.svs"])["withheld"].is_string());
    for (policy, count, expected) in [("label", 1, 404), ("identifiers", 1, 404), ("nothing", 3, 200)] {
        let (_, url) = share(&cluster, &["lab", "--hide", policy]);
        assert_eq!(links(&url).await.len(), count);
        assert_eq!(json_at(&url.replace("/files/", "/dicomweb/series")).await.as_array().unwrap().len(), count);
        for path in ["/files/photo.svs", "/slides/photo.svs/-/slide", "/zarr/photo.svs.zarr/.zattrs"] {
            assert_eq!(status(&url.replace("/files/", path)).await, expected, "{policy} {path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slide_of_several_files_is_given_out_only_as_tiles() {
    let cluster = start_with_auth(1, 1).await;
    write_mirax(cluster.dir.path());
    let id = run(&cluster, &["put", "a.mrxs"])["id"].as_str().unwrap().to_owned();
    assert!(cluster.command_json(&["slides", "identifiers", "a.mrxs"])["tiles_only"].is_string());
    let (_, url) = share(&cluster, &[&id, "--hide", "label"]);
    assert_eq!(links(&url).await, ["a.mrxs.zip"]);
    let refused = fetch(&format!("{url}a.mrxs.zip"), &[]).await;
    assert_eq!(refused.status(), 403);
    assert!(refused.text().await.unwrap().contains("only as tiles"));
    assert_eq!(status(&format!("{url}a.mrxs.zip/a/Slidedat.ini")).await, 404);
    assert_eq!(status(&url.replace("/files/", "/slides/a.mrxs.zip/-/tiles/0/0_0.jpg")).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn those_from_whom_a_space_hides_something_read_only_through_links() {
    let cluster = start_with_auth(1, 1).await;
    let (id, _) = put_slide(&cluster);
    let (reader, writer) = (new_user(&cluster, "reader").await, new_user(&cluster, "writer").await);
    run(&cluster, &["spaces", "set", "lab", "--member", "user:u-2=reader", "--member", "user:u-3=writer"]);
    let (_, older) = share(&cluster, &["lab"]);
    let label = older.replace("/files/", &format!("/slides/Doe/{NAME}/-/associated/label"));
    assert_eq!(status(&label).await, 200);

    run(&cluster, &["spaces", "set", "lab", "--hide", "label"]);
    eventually("the policy in an older link", || async { (saw(status(&label).await) == 404).then_some(()) }).await;
    assert_eq!(run(&cluster, &["shares", "ls"])[0]["hide"], "label");
    let (coordinator, node) = (&cluster.coordinators[0].url, &cluster.nodes[0].url);
    for url in [
        format!("{coordinator}/v1/materials/{id}"),
        format!("{coordinator}/v1/spaces/lab/files"),
        format!("{node}/v1/materials/{id}/file"),
        format!("{node}/v1/materials/{id}/associated/label"),
    ] {
        assert_eq!((get(&cluster, &url, &reader).await.0, get(&cluster, &url, &writer).await.0), (403, 200), "{url}");
    }
    for listing in ["GET /v1/materials", "GET /v1/search/materials"] {
        assert_eq!(call_api(&cluster, &reader, listing, Value::Null).await["items"], json!([]), "{listing}");
    }
    let (_, own) = share(&cluster, &["lab", "--token", &reader]);
    assert_eq!(links(&own).await, ["Doe/"]);
    assert_eq!(run(&cluster, &["shares", "ls", "--token", &reader]).as_array().unwrap().len(), 1);

    run(&cluster, &["spaces", "set", "lab", "--hide-from", "user:u-2=identifiers", "--hide-from", "user:u-3=label"]);
    assert!(links(&own).await[0].starts_with("slide-"));
    assert_eq!(get(&cluster, &format!("{coordinator}/v1/materials/{id}"), &writer).await.0, 403);
    call_api(&cluster, &token(SECRET), "PATCH /v1/spaces/lab", json!({ "members": { "user:u-2": null } })).await;
    assert_eq!(status(&own).await, 403);
}
