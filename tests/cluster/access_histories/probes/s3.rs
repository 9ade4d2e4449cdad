//! S3: listings in pages of one entry, whose markers must not name hidden files, and objects.

use super::Probe;
use crate::cluster::access_histories::{
    driver::space_name,
    http::{Secret, encoded},
    model::Verdict::*,
    world::SPACES,
};
use reqwest::Method;
use std::collections::BTreeSet;

impl Probe<'_> {
    pub(super) async fn ask_s3(&self, server: &str) {
        if !matches!(self.secret, Secret::KeyPair { .. }) {
            self.get("S3", &format!("{server}/{}?list-type=2", space_name(self.credential % SPACES)), Refuse).await;
            return;
        }
        let works = Either.and(self.world.is_valid(self.credential));
        self.get("S3", &format!("{server}/"), works).await;
        let mut received = String::new();
        for space in 0..SPACES {
            let bucket = format!("{server}/{}", space_name(space));
            self.get("S3", &format!("{bucket}?uploads"), works).await;
            self.s3_keys(&bucket, "&delimiter=%2F").await;
            self.s3_keys(&bucket, "&delimiter=%2F&list-type=2").await;
            let keys = self.s3_keys(&bucket, "").await;
            if keys != self.s3_keys(&bucket, "&list-type=2").await {
                self.report("withheld", "S3 listing", &format!("versions 1 and 2 differ in {bucket}"));
            }
            let former = self.world.files_where(|file| self.world.finds_former_key(self.credential, file));
            for key in keys {
                let is_former = former.iter().any(|file| self.key(*file) == key);
                let verdict = if is_former { Refuse } else { Allow };
                received += &self.get("S3", &format!("{bucket}/{key}"), verdict).await.body;
            }
            for (key, verdict) in self.keys(space) {
                self.ask("S3", Method::HEAD, &format!("{bucket}/{key}"), verdict).await;
            }
        }
        self.require("S3", "the listed objects", &received, self.promised_markers());
    }

    async fn s3_keys(&self, bucket: &str, options: &str) -> BTreeSet<String> {
        let (mut keys, mut position) = (BTreeSet::new(), String::new());
        loop {
            let page = self.get("S3 listing", &format!("{bucket}?max-keys=1{options}{position}"), Either).await;
            let element = |name: &str| page.between(&format!("<{name}>"), "<").pop();
            keys.extend(element("Key"));
            if element("IsTruncated").is_none_or(|truncated| truncated == "false") {
                return keys;
            }
            let next = match element("NextContinuationToken") {
                Some(token) => {
                    self.check_cursor("S3 listing", &page.request, &token);
                    format!("&continuation-token={}", encoded(&token))
                }
                None => format!("&marker={}", encoded(&element("NextMarker").or(element("Key")).unwrap())),
            };
            assert_ne!(next, position, "the listing does not advance: {}", page.summary());
            position = next;
        }
    }
}
