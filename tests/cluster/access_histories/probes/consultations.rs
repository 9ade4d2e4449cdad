//! The routes of a consultation's guest. Every other credential must be refused there.

use super::{
    super::{
        http::{Answer, Secret},
        markers::{Marker, Part},
        model::Verdict::{self, Allow, Refuse},
        violations::mismatch,
        world::{Hide, Scope},
    },
    Probe,
};
use reqwest::Method;
use serde_json::{Value, json};

const SUBJECT: &str = "consultation";

impl Probe<'_> {
    pub(super) async fn ask_as_guest(&self) {
        let Some(key) = self.secret.token() else { return };
        let Scope::Consultation(case, hide, annotates) = self.scope else {
            self.post("case", json!({"key": key}), Refuse).await;
            self.post("opinions", json!({"key": key, "text": "No guest"}), Refuse).await;
            return;
        };
        let sender = self.world.credentials[self.credential].person;
        let works = self.world.may_grant(sender, self.scope).and(self.world.is_valid(self.credential));
        // Where the guest knows the case's name, the other probes find the opinion if it leaks.
        let known = if hide == Hide::Identifiers { String::new() } else { Marker(Part::CaseName, case).to_string() };
        let opinion = format!("Opinion {} {known}", self.credential);
        self.post("opinions", json!({"key": key, "text": opinion}), works).await;
        let shown = self.post("case", json!({"key": key}), works).await;
        if !shown.is_success() {
            return;
        }
        if shown.json()["opinions"] != json!([opinion]) {
            self.report("wrong opinions", SUBJECT, &shown.summary());
        }
        let mut pixels = String::new();
        for slide in shown.json()["slides"].as_array().unwrap() {
            let name = slide["name"].as_str().unwrap();
            self.post("annotations", json!({"key": key, "slide": name}), Allow.and(annotates)).await;
            for route in ["slide", "associated/label", "region?level=0&x=0&y=0&w=16&h=1&format=raw"] {
                pixels += &self.get(SUBJECT, &format!("/t/{key}/slides/{name}/-/{route}"), Verdict::Either).await.body;
            }
        }
        let slides = self.promised_files().into_iter().filter(|file| self.is_slide(*file));
        self.require(SUBJECT, &shown.request, &pixels, slides.map(|file| self.world.content_marker(file)));
    }

    async fn post(&self, route: &str, body: Value, verdict: Verdict) -> Answer {
        let http = &self.driver.http;
        let answer = http
            .send(http.request(Method::POST, &format!("/v1/consultation/{route}"), &Secret::None).json(&body))
            .await;
        if let Some(fault) = mismatch(verdict, answer.is_success(), answer.status) {
            self.report(fault, SUBJECT, &answer.summary());
        }
        self.check_markers(SUBJECT, &answer.request, &answer.everything);
        answer
    }
}
