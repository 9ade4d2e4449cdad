//! The routes of the OpenAPI description, including tus and search. A new route is asked without a change here, unless it
//! takes a new kind of id.

use super::{Form, Probe};
use crate::cluster::access_histories::{
    driver::{Driver, space_name},
    http::encoded,
    markers::{Marker, Part},
    model::{Verdict, Verdict::*, allow_if},
    world::*,
};
use reqwest::Method;

/// The short form too asks these for every file or run.
const MAIN_ROUTES: [&str; 4] =
    ["/v1/materials/{id}", "/v1/materials/{id}/file", "/v1/materials/{id}/annotations", "/v1/runs/{id}"];
/// These are large and the same for everybody, so the short form asks them once.
const STATIC_PAGES: [&str; 3] = ["/docs", "/docs/problems", "/openapi.json"];

pub struct Route {
    method: Method,
    /// All parameters but `{id}`, `{space}` and `{key}` are filled in.
    path: String,
}

pub async fn reading_routes(driver: &Driver) -> Vec<Route> {
    let description = driver.look_up("/openapi.json").await.json();
    let mut routes = Vec::new();
    // The event stream does not end, and has its own probe.
    for (path, operations) in description["paths"].as_object().unwrap().iter().filter(|it| it.0 != "/v1/events") {
        for method in [Method::GET, Method::HEAD] {
            let Some(operation) = operations.get(method.as_str().to_lowercase()) else { continue };
            let mut path = path.replace("associated/{name}", "associated/label").replace("{size}", "max");
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                let (name, example) = (parameter["name"].as_str().unwrap(), parameter["example"].to_string());
                let example = example.trim_matches('"');
                if parameter["in"] == "path" && !["id", "space", "key"].contains(&name) {
                    path = path.replace(&format!("{{{name}}}"), example);
                } else if parameter["in"] == "query" && parameter["required"] == true {
                    path = format!("{path}{}{name}={example}", if path.contains('?') { '&' } else { '?' });
                }
            }
            routes.push(Route { method, path });
        }
    }
    assert!(MAIN_ROUTES.iter().all(|main| routes.iter().any(|route| route.path == *main)));
    let variants = [
        "/v1/materials/{id}/annotations?history=true",
        "/regions/{id}?w=16&h=1&format=raw",
        "/v1/runs/{id}/logs/stderr",
        "/v1/materials?space={space}",
        "/v1/spaces/{space}/files?delimiter=/",
        "/v1/search/materials?trashed=true",
        "/v1/selection?filter=kind=output",
        "/v1/selection?filter=zmark=unknown",
        "/v1/selection?filter=kind=output&brief=true",
        "/v1/selection?brief=true",
        "/v1/selection?described=true&values=path",
        "/v1/search/materials?trashed=true&filter=zmark=unknown",
    ];
    routes.extend(variants.map(|path| Route { method: Method::GET, path: path.to_owned() }));
    routes
}

/// A path, and the markers that a successful answer must contain.
type Request = (String, Vec<Marker>);

impl Probe<'_> {
    pub(super) async fn ask_rest(&self, routes: &[Route], form: Form) {
        for (turn, Route { method, path }) in routes.iter().enumerate() {
            if form == Form::Short && STATIC_PAGES.contains(&path.as_str()) && self.credential != ANONYMOUS {
                continue;
            }
            let (subject, requests) = self.requests(method, path);
            let is_main = method == Method::GET && MAIN_ROUTES.contains(&path.as_str());
            let reads_many = self.is(|_| true) || matches!(self.scope, Scope::Ticket(_, Right::Results));
            let mut chosen = self.sample(if is_main && reads_many { Form::Long } else { form }, turn, requests.clone());
            // A ticket's own file matters most when the ticket has ended.
            if let Scope::Ticket(own, _) | Scope::OwnTicket(own) | Scope::UploadTicket(own) | Scope::Redirect(own) =
                self.scope
            {
                let own = requests.into_iter().find(|((path, _), _)| path.contains(&self.driver.files[own]));
                chosen.extend(own.filter(|own| !chosen.contains(own)));
            }
            for (index, ((path, wanted), verdict)) in chosen.into_iter().enumerate() {
                for server in self.servers(form, turn + index) {
                    let answer = self.ask(subject, method.clone(), &format!("{server}{path}"), verdict).await;
                    if verdict == Allow && answer.is_success() && method == Method::GET {
                        self.require(subject, &answer.request, &answer.body, &wanted);
                    }
                }
            }
        }
    }

    /// The route's subject, and a request for each thing of that kind.
    fn requests(&self, method: &Method, route: &str) -> (&'static str, Vec<(Request, Verdict)>) {
        let (world, driver) = (self.world, self.driver);
        let with = |id: &str, verdict, wanted| ((route.replace("{id}", id), wanted), verdict);
        let plain = |id: &str, verdict| with(id, verdict, Vec::new());
        let in_team = |team| allow_if(self.is(|person| world.is_reader(person, Place::Case(team))));
        let submitted = |run| allow_if(self.is(|person| world.has_submitted(person, run)));
        let is_administrator = self.is(|person| person == ADMINISTRATOR);
        let runs = driver.runs.iter().enumerate();
        match route.trim_start_matches("/v1").split('/').nth(1).unwrap_or_default() {
            "sources" => {
                let request =
                    |space| ((route.replace("{space}", &space_name(space)), Vec::new()), Either.and(is_administrator));
                ("source", (0..SPACES).map(request).collect())
            }
            _ if route.contains("{space}") => {
                ("space", (0..SPACES).flat_map(|it| self.space_requests(route, it)).collect())
            }
            _ if !route.contains("{id}") => {
                let is_reserved =
                    ["/v1/audit", "/v1/users", "/v1/cluster/backup"].iter().any(|it| route.starts_with(it));
                ("list", vec![plain("", Either.and(is_administrator || !is_reserved))])
            }
            "materials" | "uploads" | "tiles" | "regions" | "dzi" | "iiif" => {
                let request = |file: usize| {
                    let (verdict, wanted) = self.file_expectation(method, route, file);
                    with(&driver.files[file], verdict, wanted)
                };
                (
                    if route.contains("/annotations") { "annotations" } else { "file" },
                    (0..world.files.len()).map(request).collect(),
                )
            }
            "runs" => {
                let requests = runs.filter_map(|(run, ids)| {
                    let (verdict, wanted) = self.run_expectation(route, run);
                    Some(with(ids.run.as_ref()?, verdict, wanted))
                });
                ("run", requests.collect())
            }
            "batches" => {
                ("batch", runs.filter_map(|(at, it)| Some(plain(it.batch.as_ref()?, submitted(at)))).collect())
            }
            "schedules" => {
                ("schedule", runs.filter_map(|(at, it)| Some(plain(it.schedule.as_ref()?, submitted(at)))).collect())
            }
            "cases" => ("case", (0..CASES).map(|case| plain(&driver.cases[case], in_team(case))).collect()),
            "teams" => ("team", (0..CASES).map(|team| plain(&driver.teams[team], in_team(team))).collect()),
            "users" => {
                let sees = |user| Either.and(is_administrator || self.is(|person| person == user));
                ("user", ACCOUNTS.map(|user| plain(&driver.users[user], sees(user))).collect())
            }
            "cluster" => ("file", driver.files.iter().map(|file| plain(file, Either.and(is_administrator))).collect()),
            // The markers in an answer tell whether it has a file that the caller may not bring back.
            "deletions" => ("deletion", (1..=4).map(|number| plain(&format!("deletion-{number}"), Either)).collect()),
            "nodes" => ("node", vec![plain(&driver.node, Either)]),
            "pipelines" => ("pipeline", vec![plain("copy", Either)]),
            _ => panic!("{route} takes a new kind of id: say here who may read it"),
        }
    }

    fn space_requests(&self, route: &str, space: usize) -> Vec<(Request, Verdict)> {
        let (path, place) = (route.replace("{space}", &space_name(space)), Place::Space(space));
        if route.contains("{key}") {
            let keys = self.keys_for_person(space).into_iter();
            return keys.map(|(key, verdict)| ((path.replace("{key}", &key), Vec::new()), verdict)).collect();
        }
        let lists = self.is(|person| self.world.lists(person, place));
        // Others may get an empty list.
        vec![((path, Vec::new()), Allow.promised_if(lists && (self.has_login() || route.contains("/files"))))]
    }

    fn file_expectation(&self, method: &Method, route: &str, file: usize) -> (Verdict, Vec<Marker>) {
        let world = self.world;
        let reads = self.view(file).0.and(self.secret.share_id().is_none());
        let sees_state = Either.and(self.is(|person| person == ADMINISTRATOR || world.sees_upload(person, file)));
        let annotations = world.reads_annotations(self.credential, file).and(self.secret.share_id().is_none());
        let is_valid = world.is_valid(self.credential);
        let maker = world.credentials[self.credential].person;
        let verdict = match route.trim_start_matches("/v1/materials/{id}") {
            "/v1/uploads/{id}" if self.scope == Scope::UploadTicket(file) => {
                let is_there = world.state(file) < State::Trashed && world.sees_upload(maker, file);
                allow_if(method == Method::HEAD && is_valid).promised_if(is_there)
            }
            "/analyses" if self.scope == Scope::Ticket(file, Right::Results) => world.reads(maker, file).and(is_valid),
            part if !self.covers(part) => Refuse,
            "/file" => return (reads, world.markers_in_bytes(file)),
            "/annotations" | "/annotations/export" if world.files[file].annotated => {
                return (annotations, vec![Marker(Part::Annotation, file)]);
            }
            "/annotations" | "/annotations/export" => annotations,
            "/annotations?history=true" => annotations
                .and(self.is(|person| world.annotates(person, file)))
                .promised_if(world.state(file) == State::Stored),
            "" if reads == Allow
                && world.gets_attributes(self.credential, file)
                && world.state(file) == State::Stored
                && !matches!(world.files[file].kind, Kind::ResultOf(_)) =>
            {
                return (reads, vec![Marker(Part::Attribute, file)]);
            }
            "" => reads.max(sees_state),
            "/v1/uploads/{id}" if method == Method::HEAD => reads.min(Either).max(sees_state),
            "/slide" | "/associated/label" => reads.promised_if(self.is_slide(file)),
            _ if !route.starts_with("/v1/") => reads.promised_if(self.is_slide(file)),
            // The file may lack what the route returns, such as a colour profile.
            _ => reads.min(Either),
        };
        (verdict, Vec::new())
    }

    /// The table of scopes in docs/reference/tickets.md. `part` is a route without `/v1/materials/{id}`.
    fn covers(&self, part: &str) -> bool {
        let rights: &[Right] = match self.scope {
            Scope::Ticket(_, right) => &[right],
            Scope::OwnTicket(_) => &[Right::Pixels, Right::Label],
            _ => return true,
        };
        let name = part.split(['/', '?']).nth(1).unwrap_or_default();
        let is_picture = matches!(name, "tiles" | "dzi" | "iiif" | "regions" | "slide" | "icc" | "shapes");
        rights.iter().any(|right| match right {
            Right::Pixels => is_picture,
            Right::Label => matches!(name, "" | "associated" | "previews" | "annotations" | "slide"),
            Right::Original => matches!(name, "" | "file" | "files" | "files.zip" | "dicom"),
            Right::Results => is_picture || name == "file",
        })
    }

    fn run_expectation(&self, route: &str, run: usize) -> (Verdict, Vec<Marker>) {
        let Some(person) = self.world.acts_as(self.credential) else {
            let is_covered = matches!(route, "/v1/runs/{id}" | "/v1/runs/{id}/outputs");
            return (self.world.shows_run(self.credential, run).and(is_covered), Vec::new());
        };
        let (reads, sees_state) = (self.world.reads_run(person, run), allow_if(self.world.has_submitted(person, run)));
        let has_succeeded = self.world.runs[run].succeeded == Some(true);
        let log = Vec::from_iter((has_succeeded && reads == Allow).then_some(Marker(Part::Log, run)));
        match route.trim_start_matches("/v1/runs/{id}") {
            "" => (reads.max(sees_state), log),
            "/logs/stdout" | "/logs/stderr" => (reads.promised_if(has_succeeded), log),
            // It may list the published outputs.
            "/outputs" => (reads.max(sees_state.min(Either)), Vec::new()),
            _ => (reads.promised_if(has_succeeded), Vec::new()),
        }
    }

    /// Lists must be complete, also in pages. A result need only be listed for those who read its place.
    pub(super) async fn ask_listings(&self) {
        let Some(person) = self.world.acts_as(self.credential) else { return };
        let (world, driver) = (self.world, self.driver);
        let listed = |condition: &dyn Fn(usize) -> bool| -> Vec<&str> {
            let files = self.promised_files().into_iter().filter(|file| world.lists(person, world.place(*file)));
            files.filter(|file| condition(*file)).map(|file| driver.files[file].as_str()).collect()
        };
        for space in 0..SPACES {
            let (name, is_there) = (space_name(space), |file| world.place(file) == Place::Space(space));
            self.ask_pages(&format!("/v1/spaces/{name}/files?"), listed(&|it| is_there(it) && world.has_key(it))).await;
            self.ask_pages(&format!("/v1/materials?space={name}&"), listed(&|it| is_there(it) && self.has_login()))
                .await;
        }
        if !self.has_login() {
            return;
        }
        for (case, id) in driver.cases.iter().enumerate() {
            self.ask_pages(&format!("/v1/cases/{id}/materials?"), listed(&|it| world.place(it) == Place::Case(case)))
                .await;
        }
        self.ask_pages("/v1/search/materials?sort=name&", listed(&|_| true)).await;
        // A count would reveal that a hidden name exists.
        let found = self.get("search", "/v1/search/materials?q=zmark&limit=1000", Allow).await;
        if found.is_success() && found.json()["total"] != found.json()["items"].as_array().unwrap().len() {
            self.report("leak of a count", "search", &found.summary());
        }
        self.ask_grants(person).await;
    }

    async fn ask_pages(&self, path: &str, wanted: Vec<&str>) {
        let (mut received, mut cursor) = (String::new(), Some(String::new()));
        while let Some(query) = cursor {
            let page = self.get("list", &format!("{path}limit=4{query}"), Either).await;
            cursor = page.json()["next_cursor"].as_str().map(|next| {
                self.check_cursor("list", &page.request, next);
                format!("&cursor={}", encoded(next))
            });
            received += &page.body;
        }
        self.require("list", path, &received, wanted);
    }

    async fn ask_grants(&self, person: usize) {
        let list = self.get("grants", "/v1/grants", Allow).await;
        for (index, grant) in self.world.credentials.iter().enumerate().filter(|_| list.is_success()) {
            let Some(id) = self.driver.secrets[index].share_id() else { continue };
            if person == ADMINISTRATOR || person == grant.person {
                let works = !self.world.files_where(|file| self.world.view(index, file).0 == Allow).is_empty();
                self.require("grants", &list.request, &list.body, works.then_some(id));
            } else if list.body.contains(id) && self.world.controls_share(person, index) == Refuse {
                self.report("wrongly allowed", "grants", &format!("credential {index} in {}", list.request));
            }
        }
    }
}
