//! Uploads a file by each protocol.

use super::{Driver, Outcome, accepted, space_name};
use crate::{
    cluster::access_histories::{
        http::Secret,
        marked_files,
        markers::{Marker, Part},
        steps::Protocol,
        world::*,
    },
    support::harness::{eventually, upload_id},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use reqwest::Method;
use serde_json::json;
use test_servers::saw;

impl Driver {
    pub(super) async fn upload(
        &mut self,
        person: usize,
        secret: &Secret,
        kind: Kind,
        place: Place,
        protocol: Protocol,
    ) -> Outcome {
        let file = self.files.len();
        let (name, key) = (marked_files::name(file, kind), marked_files::key(file, kind));
        let bytes = marked_files::bytes(file, kind);
        let mut fields = match place {
            Place::Space(space) => json!({"space": space_name(space), "key": key}),
            Place::Case(case) => json!({"case": self.cases[case]}),
            Place::Own(_) => json!({}),
        };
        let sent = Marker(Part::Sent, file).to_string();
        if matches!(person, VISITOR | SCANNER)
            && matches!(protocol, Protocol::Rest | Protocol::Tus | Protocol::Unfinished)
        {
            // Their tokens name the space.
            fields.as_object_mut().unwrap().remove("space");
        }
        let id = match protocol {
            Protocol::Rest => {
                fields["metadata"] = json!({"patient": sent});
                (fields["name"], fields["size"]) = (json!(name), json!(bytes.len()));
                self.call(secret, Method::POST, "/v1/materials", fields).await?.text("/id")
            }
            Protocol::Tus | Protocol::Unfinished => {
                fields["filename"] = json!(name);
                fields["patient"] = json!(sent);
                let pairs = fields.as_object().unwrap().iter();
                let pairs =
                    pairs.map(|(name, it)| format!("{name} {}", STANDARD.encode(it.to_string().trim_matches('"'))));
                let request = self.http.request(Method::POST, "/v1/uploads", secret);
                let request = request.header("upload-metadata", pairs.collect::<Vec<_>>().join(","));
                let created = accepted(self.http.send(request.header("upload-length", bytes.len())).await)?;
                if protocol == Protocol::Unfinished {
                    self.secrets.push(created.ticket().unwrap());
                }
                upload_id(created.location().unwrap()).to_string()
            }
            Protocol::Source => self.put_into_source(secret, fields["space"].as_str().unwrap(), &key, &bytes).await?,
            _ => self.put(secret, protocol, fields["space"].as_str().unwrap(), &key, bytes.clone()).await?,
        };
        if matches!(protocol, Protocol::Rest | Protocol::Tus) {
            self.send_bytes(secret, &id, bytes).await?;
        }
        if protocol != Protocol::Unfinished {
            self.wait_until_inspected(&id).await;
            self.attach_attribute(&id, file).await;
        }
        self.files.push(id);
        Ok(())
    }

    pub(super) async fn finish_upload(&self, secret: &Secret, file: usize, kind: Kind) -> Outcome {
        self.wait_until_nodes_obey().await;
        self.send_bytes(secret, &self.files[file], marked_files::bytes(file, kind)).await?;
        self.wait_until_inspected(&self.files[file]).await;
        self.attach_attribute(&self.files[file], file).await;
        Ok(())
    }

    /// Returns the material's id.
    async fn put(
        &self,
        secret: &Secret,
        protocol: Protocol,
        space: &str,
        key: &str,
        bytes: Vec<u8>,
    ) -> Outcome<String> {
        let path = match protocol {
            Protocol::Swift => format!("/swift/v1/{space}/{key}"),
            Protocol::S3 => {
                self.wait_until_nodes_obey().await;
                format!("/{space}/{key}")
            }
            _ => format!("/v1/spaces/{space}/files/{key}"),
        };
        accepted(self.http.send(self.http.request(Method::PUT, &path, secret).body(bytes)).await)?;
        Ok(self.look_up(&format!("/v1/spaces/{space}/files?prefix={key}")).await.text("/items/0/material"))
    }

    /// Returns the material's id.
    async fn put_into_source(&self, secret: &Secret, space: &str, key: &str, bytes: &[u8]) -> Outcome<String> {
        let folder = self.sources.path().join(space);
        let path = folder.join(key);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
        self.call(secret, Method::PUT, &format!("/v1/sources/{space}"), json!({"location": folder})).await?;
        let find = || async {
            let listed = self.look_up(&format!("/v1/spaces/{space}/files?prefix={key}")).await.json();
            listed["items"][0]["material"].as_str().map(str::to_owned)
        };
        Ok(eventually("a scan finds the file", find).await)
    }

    async fn send_bytes(&self, secret: &Secret, id: &str, bytes: Vec<u8>) -> Outcome {
        let request = self.http.request(Method::PATCH, &format!("{}/v1/uploads/{id}", self.http.node), secret);
        let request = request.header("upload-offset", 0).header("content-type", "application/offset+octet-stream");
        accepted(self.http.send(request.body(bytes)).await).map(drop)
    }

    async fn attach_attribute(&self, id: &str, file: usize) {
        let marker = Marker(Part::Attribute, file).to_string();
        let body = json!({"materials": [id], "values": {&marker: &marker}});
        self.operate(Method::POST, "/v1/attributes", body).await;
    }

    /// Until then, a policy hides even a slide.
    async fn wait_until_inspected(&self, id: &str) {
        eventually(&format!("{id} is inspected"), || async {
            (!saw(self.look_up(&format!("/v1/materials/{id}")).await.json())["content"].is_null()).then_some(())
        })
        .await;
    }
}
