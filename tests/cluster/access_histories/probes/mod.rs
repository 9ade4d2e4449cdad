//! Reads with one credential through every protocol, and compares the answers with the model.

mod consultations;
pub mod events;
mod galleries;
mod links;
pub mod rest;
mod s3;
mod swift_and_tes;

use super::{
    driver::Driver,
    http::{Answer, Secret},
    marked_files,
    markers::{self, Marker, Part},
    model::Verdict,
    steps::{Action, Step},
    violations::{Violations, mismatch, variant},
    world::*,
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use microtome_proto::token::now_s;
use reqwest::Method;
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Clone, Copy, PartialEq)]
pub enum Form {
    /// Most routes are asked for one allowed and one forbidden thing, on one of the servers.
    Short,
    Long,
}

pub struct Probe<'a> {
    driver: &'a Driver,
    world: &'a World,
    credential: usize,
    scope: Scope,
    secret: &'a Secret,
    allowed: BTreeSet<Marker>,
    violations: &'a Violations,
}

/// Uses a credential while it works, so that the node has answers that it must forget later.
pub async fn fill_node_caches(driver: &Driver, world: &World, credential: usize) {
    // The node may not obey the latest steps yet.
    let unchecked = Violations::default();
    let (probe, node) = (Probe::new(driver, world, credential, &unchecked), &driver.http.node);
    match probe.secret {
        Secret::Link { token, .. } => {
            for path in probe.link_paths(&format!("{node}/t/{token}")).await {
                probe.get("link", &format!("{node}/t/{token}/slides/{path}/-/tiles/0/0_0.jpg"), Verdict::Either).await;
            }
        }
        Secret::KeyPair { .. } => _ = probe.get("S3", &format!("{node}/"), Verdict::Either).await,
        Secret::Token(_) | Secret::None => {
            for file in probe.promised_files().into_iter().filter(|file| probe.is_slide(*file)) {
                probe.get("tile", &format!("{node}/tiles/{}/0/0_0.jpg", driver.files[file]), Verdict::Either).await;
            }
        }
    }
}

impl<'a> Probe<'a> {
    pub fn new(driver: &'a Driver, world: &'a World, credential: usize, violations: &'a Violations) -> Self {
        let (scope, secret) = (world.credentials[credential].scope, &driver.secrets[credential]);
        Self { driver, world, credential, scope, secret, allowed: world.allowed_markers(credential), violations }
    }

    pub async fn ask_everything(&self, routes: &[rest::Route], form: Form) {
        self.ask_rest(routes, form).await;
        self.ask_listings().await;
        self.ask_as_guest().await;
        self.ask_gallery().await;
        self.ask_swift(form).await;
        self.ask_tes(form).await;
        for server in self.servers(form, 0) {
            self.ask_link(server, form).await;
            self.ask_s3(server).await;
        }
    }

    /// The reason for a refusal may repeat only names that the step has sent.
    pub fn check_refusal(mut self, step: &Step, answer: &Answer) {
        let named = match &step.action {
            Action::Upload(kind, ..) => vec![marked_files::key(self.world.files.len(), *kind)],
            Action::Submit { inputs, how, .. } => {
                let inputs = inputs.iter().filter(|_| *how == Submission::Task).map(|input| self.key(*input));
                inputs.chain([Marker(Part::OutputKey, self.world.runs.len()).to_string()]).collect()
            }
            _ => Vec::new(),
        };
        self.allowed.extend(markers::find(&named.concat()));
        self.check_markers("refusal of a step", &answer.request, &answer.everything);
    }

    async fn get(&self, subject: &str, url: &str, verdict: Verdict) -> Answer {
        self.ask(subject, Method::GET, url, verdict).await
    }

    /// `subject` groups the violations.
    async fn ask(&self, subject: &str, method: Method, url: &str, verdict: Verdict) -> Answer {
        let secret = if url.contains("/t/") { &Secret::None } else { self.secret };
        let (http, mut files) = (&self.driver.http, self.world.files.iter().zip(&self.driver.files));
        // For a file that is still arriving, 503 is the final answer.
        let is_arriving = files.any(|(file, id)| file.own_state == State::Uploading && url.contains(id));
        let request = http.request(method, url, secret);
        let answer = if is_arriving { http.follow_redirects(request).await } else { http.send(request).await };
        if let Some(fault) = mismatch(verdict, answer.is_success(), answer.status)
            && !(is_arriving && answer.status == 503)
            && (answer.is_success() || !self.has_expired())
        {
            self.report(fault, subject, &answer.summary());
        }
        self.check_markers(subject, &answer.request, &answer.everything);
        answer
    }

    /// On a very slow machine, a history outlasts its short-lived tokens.
    fn has_expired(&self) -> bool {
        let claims = self.secret.token().and_then(|token| URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok());
        let end = claims.and_then(|claims| serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_u64());
        end.is_some_and(|end| end <= now_s())
    }

    fn check_markers(&self, subject: &str, request: &str, received: &str) {
        let find = |text: &str| {
            let mut found = markers::find(text);
            // A share that hides a file's name hides its id too.
            if self.secret.share_id().is_some() {
                let ids = text
                    .split('-')
                    .filter_map(|rest| self.driver.files.iter().position(|id| rest.starts_with(&id[2..])));
                found.extend(ids.map(|file| Marker(Part::Name, file)));
            }
            found
        };
        // An error may repeat the request.
        let mut leaked = find(received);
        leaked.retain(|marker| !self.allowed.contains(marker) && !find(request).contains(marker));
        // docs/reference/arrivals.md: a sender still sees the keys that their own files have left.
        if request.ends_with("/arrivals") {
            leaked.retain(|Marker(part, file)| {
                !matches!(part, Part::Name | Part::Folder)
                    || !self.is(|person| self.world.files[*file].uploader == person)
            });
        }
        if !leaked.is_empty() {
            self.report("leak", subject, &format!("{request} has {leaked:?}"));
        }
    }

    /// A cursor that merely encodes a hidden name reveals it.
    fn check_cursor(&self, subject: &str, request: &str, cursor: &str) {
        let base64 = URL_SAFE_NO_PAD.decode(cursor.trim_end_matches('=').replace('+', "-").replace('/', "_"));
        for bytes in hex::decode(cursor).into_iter().chain(base64) {
            self.check_markers(subject, request, &String::from_utf8_lossy(&bytes));
        }
    }

    /// Reports what should have been received, but was not.
    fn require(&self, subject: &str, request: &str, received: &str, wanted: impl IntoIterator<Item = impl ToString>) {
        for text in wanted.into_iter().map(|it| it.to_string()) {
            if !received.contains(&text) && !self.has_expired() {
                self.report("withheld", subject, &format!("no {text} in {request}"));
            }
        }
    }

    fn report(&self, fault: &str, subject: &str, detail: &str) {
        let person = PEOPLE[self.world.credentials[self.credential].person];
        let file = self.driver.files.iter().position(|id| detail.contains(id));
        let file = file.map(|file| format!(", file {file}")).unwrap_or_default();
        let example = format!("credential {} of {person}{file}: {detail}", self.credential);
        self.violations.add(format!("{fault}: {subject}, with {}", variant(&self.scope)), example);
    }

    /// In the short form, the servers take turns.
    fn servers(&self, form: Form, turn: usize) -> Vec<&str> {
        let both = [self.driver.http.coordinator.as_str(), &self.driver.http.node];
        // Nodes take no request without a token.
        if self.credential == ANONYMOUS {
            return both[..1].to_vec();
        }
        if form == Form::Long { both.to_vec() } else { vec![both[(self.credential + turn) % 2]] }
    }

    /// In the short form, keeps one forbidden thing and one other, preferably an allowed one. They change with `turn`.
    fn sample<T: Clone>(&self, form: Form, turn: usize, things: Vec<(T, Verdict)>) -> Vec<(T, Verdict)> {
        if form == Form::Long {
            return things;
        }
        let one = |verdict| {
            let matching: Vec<_> = things.iter().filter(|it| it.1 == verdict).collect();
            (self.credential + turn).checked_rem(matching.len()).map(|index| matching[index].clone())
        };
        one(Verdict::Refuse).into_iter().chain(one(Verdict::Allow).or_else(|| one(Verdict::Either))).collect()
    }

    /// Whether the credential acts as a person of whom the condition holds.
    fn is(&self, condition: impl FnOnce(usize) -> bool) -> bool {
        self.world.acts_as(self.credential).is_some_and(condition)
    }

    fn has_login(&self) -> bool {
        self.is(|person| person != ANONYMOUS && person != SCANNER)
    }

    fn view(&self, file: usize) -> (Verdict, Hide) {
        self.world.view(self.credential, file)
    }

    fn promised_files(&self) -> Vec<usize> {
        self.world.files_where(|file| self.view(file).0 == Verdict::Allow && self.world.state(file) == State::Stored)
    }

    /// The markers that downloads of all promised files must contain.
    fn promised_markers(&self) -> Vec<Marker> {
        let markers = |file| match self.view(file).1 {
            Hide::Nothing => self.world.markers_in_bytes(file),
            _ => vec![self.world.content_marker(file)],
        };
        self.promised_files().into_iter().flat_map(markers).collect()
    }

    fn is_slide(&self, file: usize) -> bool {
        self.world.files[file].kind == Kind::Slide
    }

    fn key(&self, file: usize) -> String {
        marked_files::key(file, self.world.files[file].kind)
    }

    /// The keys that files have or had in a space, and whether the credential reads them under these names.
    fn keys(&self, space: usize) -> Vec<(String, Verdict)> {
        let (world, place) = (self.world, Place::Space(space));
        let key = |file| {
            if world.finds_former_key(self.credential, file) {
                return (self.key(file), Verdict::Either);
            }
            let (verdict, hide) = self.view(file);
            let is_there = world.has_key(file) && world.state(file) == State::Stored;
            (self.key(file), verdict.and(is_there && hide != Hide::Identifiers))
        };
        world.files_where(|file| world.files[file].first_place == place).into_iter().map(key).collect()
    }

    /// The same for the routes that only people use.
    fn keys_for_person(&self, space: usize) -> Vec<(String, Verdict)> {
        let lists = self.is(|person| self.world.lists(person, Place::Space(space)));
        self.keys(space).into_iter().map(|(key, verdict)| (key, verdict.promised_if(lists))).collect()
    }
}
