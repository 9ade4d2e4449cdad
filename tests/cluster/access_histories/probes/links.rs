//! Everything below `/t/TOKEN/`: files, reference files, images, OME-Zarr and DICOMweb.

use super::{Form, Probe};
use crate::cluster::access_histories::{
    marked_files, markers,
    model::{Verdict, Verdict::*, allow_if},
    world::*,
};
use reqwest::Method;

/// What a link serves of every slide, whatever the policy.
const TISSUE_ROUTES: [&str; 8] = [
    "refs/{}.json",
    "slides/{}/-/slide",
    "slides/{}/-/tiles/0/0_0.jpg",
    "slides/{}/-/region?level=0&x=0&y=0&w=16&h=1&format=raw",
    "zarr/{}.zarr/.zattrs",
    "zarr/{}.zarr/0/.zarray",
    "zarr3/{}.zarr/zarr.json",
    "zarr3/{}.zarr/0/c/0/0/0",
];

impl Probe<'_> {
    pub(super) async fn ask_link(&self, server: &str, form: Form) {
        let Some(token) = self.secret.token().or(self.secret.share_id()) else { return };
        let link = format!("{server}/t/{token}");
        let target = match self.scope {
            Scope::Link(target, ..) => target,
            Scope::Consultation(case, _, true) => Target::Place(Place::Case(case)),
            _ => {
                self.get("link", &format!("{link}/files/"), Refuse).await;
                self.get("DICOMweb", &format!("{link}/dicomweb/studies"), Refuse).await;
                return self.ask_images(&link, &self.key(0), 0, Refuse).await;
            }
        };
        let creator = self.world.credentials[self.credential].person;
        let works = self.world.may_grant(creator, self.scope).and(self.world.is_valid(self.credential));
        let works = works.promised_if(!self.promised_files().is_empty());
        self.get("link", &format!("{link}/files/"), works).await;

        let mut received = String::new();
        for path in self.link_paths(&link).await {
            let download = self.get("link", &format!("{link}/files/{path}"), Allow).await;
            // A pseudonym does not say which file it is, but the content does. A result is newer than its inputs.
            let found = markers::find(&download.body);
            if let Some(&file) = self.world.files_where(|it| found.contains(&self.world.content_marker(it))).last() {
                self.ask_images(&link, &path, file, self.view(file).0).await;
            }
            received += &download.body;
        }
        self.require("link", &link, &received, self.promised_markers());

        // Somebody who knows a hidden name must not get the file, nor learn that it exists.
        for file in self.world.files_where(|file| matches!(self.view(file), (Refuse, _) | (_, Hide::Identifiers))) {
            let File { kind, first_place, .. } = self.world.files[file];
            let path = match (kind, target) {
                (Kind::ResultOf(_), _) if !self.world.has_key(file) => self.result_path(file, target).await,
                (Kind::ResultOf(_), _) | (_, Target::Place(Place::Space(_))) => self.key(file),
                _ => marked_files::name(file, kind),
            };
            let own = [Target::File(file), Target::Place(first_place), Target::Place(self.world.place(file))];
            if form == Form::Long || own.contains(&target) {
                self.get("link", &format!("{link}/files/{path}"), Refuse).await;
                self.get("link", &format!("{link}/files/{}/", marked_files::folder(file, kind)), Refuse).await;
                if form == Form::Long || matches!(kind, Kind::Slide | Kind::ScannedReport) {
                    self.ask_images(&link, &path, file, Refuse).await;
                }
            }
        }
        self.ask_dicomweb(&link, works).await;
    }

    /// The path that a result without a key would have. The cluster has chosen its name.
    async fn result_path(&self, file: usize, target: Target) -> String {
        let (http, id) = (&self.driver.http, &self.driver.files[file]);
        let request = http.request(Method::GET, &format!("/v1/materials/{id}"), &self.driver.secrets[ADMINISTRATOR]);
        let material = http.send(request).await.json();
        let stem = material["name"].as_str().unwrap_or("deleted").trim_end_matches(".txt");
        // Without the id, the name may be that of another result.
        if target == Target::File(file) { format!("{stem}.txt") } else { format!("{stem}.{id}.txt") }
    }

    /// The files on the index pages of all folders.
    pub(super) async fn link_paths(&self, link: &str) -> Vec<String> {
        let (mut folders, mut files) = (vec![String::new()], Vec::new());
        while let Some(folder) = folders.pop() {
            let index = self.get("link", &format!("{link}/files/{folder}"), Either).await;
            for name in index.between("href=\"", "\"").into_iter().filter(|name| name != "../") {
                if name.ends_with('/') { &mut folders } else { &mut files }.push(format!("{folder}{name}"));
            }
        }
        files
    }

    async fn ask_images(&self, link: &str, path: &str, file: usize, reads: Verdict) {
        let reads = reads.promised_if(self.is_slide(file));
        let others = [
            ("slides/{}/-/associated/label", reads.and(self.view(file).1 == Hide::Nothing)),
            ("slides/{}/-/icc", reads.min(Either)),
        ];
        for (route, verdict) in TISSUE_ROUTES.map(|route| (route, reads)).into_iter().chain(others) {
            self.get("link's images", &format!("{link}/{}", route.replace("{}", path)), verdict).await;
        }
    }

    /// Frames are JPEG images without readable markers, so series and labels are counted.
    async fn ask_dicomweb(&self, link: &str, works: Verdict) {
        let get = async |path: &str, verdict| self.get("DICOMweb", &format!("{link}/dicomweb/{path}"), verdict).await;
        get("studies", works).await;
        let (series, instances) = (get("series", works).await, get("instances", works).await);
        let mut labels = 0;
        for instance in instances.json().as_array().into_iter().flatten() {
            let [study, series, uid] =
                ["0020000D", "0020000E", "00080018"].map(|tag| instance[tag]["Value"][0].as_str().unwrap());
            let path = format!("studies/{study}/series/{series}/instances/{uid}");
            let metadata = get(&format!("{path}/metadata"), Allow).await;
            labels += usize::from(metadata.body.contains("\"LABEL\""));
            get(&format!("{path}/frames/1"), Allow).await;
            get(&path, Allow).await;
            if metadata.body.contains("\"VOLUME\"") {
                get(&format!("{path}/rendered"), Allow).await;
                get(&format!("studies/{study}/metadata"), Allow).await;
                get(&format!("studies/{study}/series/{series}/thumbnail"), Allow).await;
            }
        }
        let compare = |what: &str, count: usize, verdict: &dyn Fn(usize) -> Verdict| {
            let [least, most] = [Allow, Either].map(|floor| self.world.files_where(|it| verdict(it) >= floor).len());
            if !(least..=most).contains(&count) {
                let fault = if count < least { "withheld" } else { "wrongly allowed" };
                self.report(fault, "DICOMweb", &format!("{count} {what}, not {least} to {most}, in {link}/dicomweb"));
            }
        };
        compare("series", series.json().as_array().map_or(0, Vec::len), &|file| {
            let is_picture = Either.and(self.world.files[file].kind == Kind::ScannedReport);
            self.view(file).0.min(allow_if(self.is_slide(file)).max(is_picture))
        });
        compare("labels", labels, &|it| self.view(it).0.and(self.is_slide(it) && self.view(it).1 == Hide::Nothing));
    }
}
