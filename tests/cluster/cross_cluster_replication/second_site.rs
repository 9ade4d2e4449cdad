//! The second site after deletions at the first, after its restore, and after its loss.

use super::{expect, materials, new_file, put, start};
use crate::support::harness::{Cluster, eventually};
use microtome_proto::{
    MaterialId, TeamId, Timestamp,
    account::CaseState,
    annotation::AnnotationQuery,
    evidence::EvidenceState,
    material::{CreateMaterial, Material},
    page::PageQuery,
    search::CaseSearch,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fs;
use test_servers::saw;

fn body<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn exits(cluster: &Cluster, status: i32, line: &str) -> String {
    let output = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(status), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

async fn evidence(cluster: &Cluster) -> EvidenceState {
    let all = cluster.client.alerts().await.unwrap().evidence;
    all.iter().find(|it| it.topic == "second_site").unwrap().state
}

async fn under(cluster: &Cluster, key: &str) -> MaterialId {
    cluster.client.file_under("lab", key).await.unwrap().unwrap().material
}

async fn read(cluster: &Cluster, id: &MaterialId) -> Vec<u8> {
    cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await
}

async fn draw(cluster: &Cluster, file: &MaterialId, id: &str, x: u64) {
    let present = cluster.client.annotations(file, AnnotationQuery::default()).await.unwrap().items;
    let replaces = present.iter().find(|it| it.id == id).map(|it| it.version);
    let feature = json!({ "type": "Feature", "geometry": { "type": "Point", "coordinates": [x, 0] } });
    let changes = body(json!({ "changes": [{ "id": id, "replaces": replaces, "feature": feature }] }));
    cluster.client.change_annotations(file, &changes).await.unwrap();
}

async fn points(cluster: &Cluster, file: &MaterialId) -> Value {
    let all = cluster.client.annotations(file, AnnotationQuery::default()).await.unwrap().items;
    all.into_iter().map(|it| (it.id, it.feature.unwrap()["geometry"]["coordinates"][0].clone())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_first_site_deletes_overwrites_or_holds_is_kept() {
    let (main, mut annex) = start().await;
    let to = &annex.coordinators[0].url.clone();
    for key in ["deleted", "overwritten", "held", "held-there"] {
        put(&main, new_file(key, Some(key)), key.as_bytes()).await;
    }
    assert_eq!(evidence(&main).await, EvidenceState::NotSetUp);
    expect(&main, to, &[], 0, json!({ "copied": 4 })).await;
    let (deleted, overwritten, held) =
        (under(&annex, "deleted").await, under(&annex, "overwritten").await, under(&annex, "held").await);

    exits(&main, 0, &format!("materials hold {} --legal claim", under(&main, "held").await));
    exits(&annex, 0, &format!("materials hold {} --until 1y", under(&annex, "held-there").await));
    for (gone, replaced) in [("deleted", "overwritten"), ("held-there", "held")] {
        main.client.delete_material(&under(&main, gone).await).await.unwrap();
        put(&main, new_file(replaced, Some(replaced)), b"new").await;
    }
    let changes = json!({ "copied": 2, "deleted": 1, "held": 1, "held_only_at_target": 1 });
    expect(&main, to, &["--delete", "--keep", "7d"], 0, changes).await;
    let trashed = annex.command_json(&["find", "--trashed"]);
    for id in [&deleted, &overwritten] {
        let found = trashed["items"].as_array().unwrap().iter().find(|found| found["material"]["id"] == id.as_str());
        let until: Timestamp = serde_json::from_value(found.unwrap()["material"]["trashed_until"].clone()).unwrap();
        assert_eq!(until.millis_since(Timestamp::now()).div_ceil(86_400_000), 7);
    }
    exits(&annex, 0, &format!("materials undo {overwritten}"));
    assert_eq!(read(&annex, &overwritten).await, b"overwritten");
    assert_eq!(annex.client.material(&held).await.unwrap().hold.legal_hold.unwrap(), "claim");
    exits(&annex, 0, &format!("materials untrash {deleted}"));
    assert_eq!(under(&annex, "deleted").await, deleted);

    expect(&main, to, &["--max-delay", "1s"], 0, json!({ "copied": 0, "held": 0 })).await;
    eventually("the silence is noticed", || async {
        (saw(evidence(&main).await) == EvidenceState::Failed).then_some(())
    })
    .await;
    expect(&main, to, &[], 0, json!({})).await;
    assert_eq!([evidence(&main).await, evidence(&annex).await], [EvidenceState::Good; 2]);
    annex.coordinators[0].kill();
    expect(&main, to, &[], 5, json!({})).await;
    assert_eq!(evidence(&main).await, EvidenceState::Failed);
    exits(
        &main,
        0,
        &format!("cluster sites --forget {}", main.command_json(&["cluster", "sites"])[0]["id"].as_str().unwrap()),
    );
    assert_eq!(evidence(&main).await, EvidenceState::NotSetUp);
}

/// After a restore, `replicate` and `export` overwrote and deleted the newer files in their copies.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_state_is_copied_only_after_the_review_and_on_request() {
    let (mut main, annex) = start().await;
    let to = &annex.coordinators[0].url;
    let report = put(&main, new_file("report", Some("report")), b"first").await;
    exits(&main, 0, &format!("materials hold {} --until 1y", report.id));
    let slide = put(&main, new_file("slide", Some("slide")), b"slide").await;
    draw(&main, &slide.id, "a", 1).await;
    exits(&main, 0, "cluster backup nightly");
    draw(&main, &slide.id, "a", 2).await;
    put(&main, new_file("report", Some("report")), b"corrected").await;
    put(&main, new_file("new", Some("new")), b"new").await;
    expect(&main, to, &[], 0, json!({ "copied": 4, "annotated": 1 })).await;
    exits(&main, 0, "spaces export lab mirror");
    let newer = [under(&annex, "report").await, under(&annex, "new").await];

    main.coordinators[0].kill();
    let folder = main.coordinators[0].data_dir.clone();
    fs::remove_dir_all(&folder).unwrap();
    exits(&main, 0, &format!("cluster restore nightly --config cluster.toml --id 1 --data-dir {}", folder.display()));
    main.coordinators[0].start();
    main.wait_for_nodes(1).await;
    put(&main, new_file("later", Some("later")), b"later").await;

    let exported = |name: &str| fs::read_to_string(main.dir.path().join("mirror").join(name)).ok();
    let nothing_is_lost = async |flags: &[&str]| {
        let errors = expect(&main, to, flags, 4, json!({ "withheld": 2, "deleted": 0 })).await;
        assert!(errors.contains("not deleted: new"), "{errors}");
        assert_eq!([under(&annex, "report").await, under(&annex, "new").await], newer);
        assert_eq!(read(&annex, &under(&annex, "later").await).await, b"later");
        assert_eq!(evidence(&annex).await, EvidenceState::Failed);
        exits(&main, 4, &format!("spaces export lab mirror {}", flags.join(" ")));
        assert_eq!(["report", "new", "later"].map(|name| exported(name).unwrap()), ["corrected", "new", "later"]);
    };
    nothing_is_lost(&["--delete", "--force", "--accept-restore"]).await;
    exits(&main, 0, "cluster review --end --force");
    nothing_is_lost(&["--delete", "--force"]).await;

    expect(&main, to, &["--delete", "--accept-restore"], 0, json!({ "withheld": 0 })).await;
    assert!(annex.command_json(&["find", "--trashed"]).to_string().contains(newer[0].as_str()));
    assert_eq!(points(&annex, &under(&annex, "slide").await).await, json!({ "a": 2 }));
    exits(&main, 0, "spaces export lab mirror --delete --force --accept-restore");
    assert_eq!(exported("new"), None);

    put(&main, new_file("later", Some("later")), b"as usual").await;
    expect(&main, to, &["--delete"], 0, json!({ "copied": 1 })).await;
    exits(&main, 0, "spaces export lab mirror");
    assert_eq!((exported("later").unwrap().as_str(), evidence(&annex).await), ("as usual", EvidenceState::Good));
}

async fn new_team(cluster: &Cluster) -> TeamId {
    let user = json!({ "name": "ada", "password": "a long enough password", "administrator": true });
    cluster.client.create_user(&body(user)).await.unwrap();
    cluster.client.create_team(&body(json!({ "name": "pathology", "administrator": "ada" }))).await.unwrap().id
}

/// Returns the name and state of each case, with its files.
async fn cases(cluster: &Cluster) -> Vec<(String, CaseState, Vec<Material>)> {
    let mut all = Vec::new();
    for found in cluster.client.search_cases(&CaseSearch::default()).await.unwrap().items {
        let files = cluster.client.materials_of_case(&found.case.id, &PageQuery::default()).await.unwrap().items;
        all.push((found.case.name, found.state, files));
    }
    all.sort_by_key(|case| case.0.clone());
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn people_work_on_the_second_site_and_their_work_returns() {
    let (mut main, annex) = start().await;
    let (team, annex_team) = tokio::join!(new_team(&main), new_team(&annex));
    let (main_url, to) = (main.coordinators[0].url.clone(), &annex.coordinators[0].url);
    let forwards = format!("cluster replicate --team {team} --to {to} --to-team {annex_team} --delete");
    let in_case = |name: &str, case| CreateMaterial { case, space: None, ..new_file(name, None) };
    let new_case = |name| body(json!({ "team": team, "name": name }));
    let (first, second) = (
        main.client.create_case(&new_case("B-1")).await.unwrap(),
        main.client.create_case(&new_case("B-0")).await.unwrap(),
    );
    let slide = put(&main, in_case("he.svs", Some(second.id.clone())), b"slide").await;
    put(&main, new_file("report", Some("report")), b"draft").await;
    exits(&main, 0, &forwards);
    main.client.patch_case(&second.id, &body(json!({ "name": "B-2" }))).await.unwrap();
    main.client.set_case_status(&first.id, &body(json!({ "state": "in_progress" }))).await.unwrap();
    exits(&main, 0, &format!("materials mv {} --case {}", slide.id, first.id));
    exits(&main, 0, &format!("materials hold {} --legal claim", slide.id));
    draw(&main, &slide.id, "a", 1).await;
    exits(&main, 0, &forwards);
    expect(&main, to, &[], 0, json!({ "copied": 1 })).await;
    draw(&main, &slide.id, "not-copied", 5).await;
    // A slide that is recognised only after the restart would reopen its case.
    main.wait_until_idle().await;
    main.coordinators[0].kill();
    main.nodes[0].kill();

    let copied = cases(&annex).await;
    let summary: Vec<_> = copied.iter().map(|(name, state, files)| (name.as_str(), *state, files.len())).collect();
    assert_eq!(summary, [("B-1", CaseState::InProgress, 1), ("B-2", CaseState::Open, 0)]);
    let copy = &copied[0].2[0];
    assert_eq!((read(&annex, &copy.id).await, points(&annex, &copy.id).await), (b"slide".to_vec(), json!({ "a": 1 })));
    exits(&annex, 4, &format!("materials trash {}", copy.id));
    draw(&annex, &copy.id, "a", 2).await;
    exits(&annex, 0, &format!("materials rename {} he-1.svs", copy.id));
    annex.client.set_case_status(copy.terms.case.as_ref().unwrap(), &body(json!({ "state": "closed" }))).await.unwrap();
    let third = annex.client.create_case(&body(json!({ "team": annex_team, "name": "B-3" }))).await.unwrap();
    put(&annex, in_case("pas.svs", Some(third.id)), b"another").await;
    put(&annex, new_file("report", Some("report")), b"final").await;

    main.coordinators[0].start();
    main.nodes[0].start();
    main.wait_for_nodes(1).await;
    expect(&main, to, &["--delete"], 4, json!({ "copied": 0, "deleted": 0 })).await;
    exits(&annex, 0, &format!("cluster replicate --team Pathology --to {main_url} --to-team pathology --overwrite"));
    expect(&annex, &main_url, &["--overwrite"], 0, json!({ "copied": 1 })).await;
    exits(&main, 0, &forwards);
    expect(&main, to, &["--delete"], 0, json!({ "copied": 0 })).await;
    for site in [&main, &annex] {
        let all = cases(site).await;
        let names: Vec<Vec<_>> =
            all.iter().map(|case| case.2.iter().map(|file| file.name.as_str()).collect()).collect();
        assert_eq!((json!(names), all[0].1), (json!([["he-1.svs"], [], ["pas.svs"]]), CaseState::Closed));
        assert_eq!(points(site, &all[0].2[0].id).await, json!({ "a": 2, "not-copied": 5 }));
        assert_eq!(read(site, &materials(site).await[0].id).await, b"final");
    }

    put(&main, new_file("report", Some("report")), b"amended").await;
    expect(&main, to, &[], 0, json!({ "copied": 1 })).await;
}
