//! What the web page of a link shows, and the links through which readers under a policy view a space there.

use super::{
    super::{
        driver::space_name,
        http::{Answer, Secret},
        markers::{Marker, Part},
        model::{
            Verdict::{self, Allow, Refuse},
            allow_if,
        },
        violations::mismatch,
        world::{ANONYMOUS, Hide, Place, SPACES, Scope, State},
    },
    Probe,
};
use reqwest::Method;
use serde_json::{Value, json};

const GALLERY: &str = "gallery";
const READING_LINK: &str = "reading link";

impl Probe<'_> {
    /// The gallery has every slide of the link, and nothing that its index lacks.
    pub(super) async fn ask_gallery(&self) {
        let Some(key) = self.secret.token() else { return };
        let creator = self.world.credentials[self.credential].person;
        let has_index = matches!(self.scope, Scope::Link(..) | Scope::Consultation(.., true));
        let works = self.world.may_grant(creator, self.scope).and(has_index && self.world.is_valid(self.credential));
        let works = works.promised_if(!self.promised_files().is_empty());
        let listed = self.post_as(&Secret::None, GALLERY, "/v1/link/slides", json!({"key": key}), works).await;
        if !listed.is_success() {
            return;
        }
        let link = format!("{}/t/{key}", self.driver.http.coordinator);
        let index = self.link_paths(&link).await;
        let mut pixels = String::new();
        let mut annotations = String::new();
        let shows_annotations = allow_if(matches!(self.scope, Scope::Link(.., true)));
        for slide in listed.json()["items"].as_array().unwrap() {
            let path = slide["path"].as_str().unwrap();
            if !index.iter().any(|indexed| indexed == path) {
                self.report("wrongly allowed", GALLERY, &format!("{path} is not in the index {index:?}"));
            }
            let region = format!("{link}/slides/{path}/-/region?level=0&x=0&y=0&w=16&h=1&format=raw");
            pixels += &self.get(GALLERY, &region, Verdict::Either).await.body;
            let asked = json!({"key": key, "slide": path});
            annotations +=
                &self.post_as(&Secret::None, GALLERY, "/v1/link/annotations", asked, shows_annotations).await.body;
        }
        let named = self.world.files_where(|file| {
            let is_annotated = self.is_slide(file) && self.world.files[file].annotated;
            is_annotated && matches!(self.view(file), (Allow, Hide::Nothing | Hide::Label))
        });
        if shows_annotations == Allow {
            self.require(
                GALLERY,
                &listed.request,
                &annotations,
                named.into_iter().map(|file| Marker(Part::Annotation, file)),
            );
        }
        let slides = self.promised_files().into_iter().filter(|file| self.is_slide(*file));
        self.require(GALLERY, &listed.request, &pixels, slides.map(|file| self.world.content_marker(file)));
    }

    /// Returns the links that the credential gets, each with its space. Only readers under a policy may get any.
    pub async fn open_reading_links(&self) -> Vec<(usize, Secret)> {
        let mut links = Vec::new();
        // A signed request goes to S3, whatever its path.
        if matches!(self.secret, Secret::KeyPair { .. }) {
            return links;
        }
        for space in 0..SPACES {
            let verdict = allow_if(self.reads_under_policy(Place::Space(space)));
            let answer = self.open_reading_link(json!({"space": space_name(space)}), verdict).await;
            if let Some(token) = answer.json()["key"].as_str() {
                let id = token.split('.').next().unwrap().to_owned();
                links.push((space, Secret::Link { id, token: token.to_owned() }));
            }
        }
        for (file, id) in self.driver.files.iter().enumerate() {
            let place = self.world.place(file);
            let is_shown = self.is_slide(file) && self.world.state(file) == State::Stored;
            let verdict = if is_shown && self.reads_under_policy(place) { Allow } else { Refuse };
            let answer = self.open_reading_link(json!({"material": id}), verdict).await;
            let hides_id = self.is(|person| self.world.hidden_from(person, place) == Hide::Identifiers);
            if hides_id && answer.is_success() && answer.body.contains(id) {
                self.report("leak", READING_LINK, &answer.summary());
            }
        }
        links
    }

    fn reads_under_policy(&self, place: Place) -> bool {
        self.is(|person| person != ANONYMOUS && self.world.is_reader(person, place) && !self.world.lists(person, place))
    }

    async fn open_reading_link(&self, body: Value, verdict: Verdict) -> Answer {
        self.post_as(self.secret, READING_LINK, "/v1/me/reading-link", body, verdict).await
    }

    async fn post_as(&self, secret: &Secret, subject: &str, path: &str, body: Value, verdict: Verdict) -> Answer {
        let http = &self.driver.http;
        let answer = http.send(http.request(Method::POST, path, secret).json(&body)).await;
        if let Some(fault) = mismatch(verdict, answer.is_success(), answer.status)
            && (answer.is_success() || !self.has_expired())
        {
            self.report(fault, subject, &format!("{body}: {}", answer.summary()));
        }
        self.check_markers(subject, &format!("{} {body}", answer.request), &answer.everything);
        answer
    }
}
