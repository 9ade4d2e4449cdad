//! Keeps changes of annotations within the limits of a request.

use anyhow::ensure;
use microtome_proto::{
    annotation::{AnnotationChange, ChangeAnnotations},
    limits::{ANNOTATION_CHANGES_MAX, CONTROL_BODY_LEN_MAX},
};

/// Leaves room for the rest of the request.
const CHANGES_LEN_MAX: usize = CONTROL_BODY_LEN_MAX - 100;

/// Keeps the order. Fails if one change is too large for any request.
pub fn split_into_requests(changes: Vec<AnnotationChange>) -> anyhow::Result<Vec<ChangeAnnotations>> {
    let (mut requests, mut request_len) = (Vec::<ChangeAnnotations>::new(), 0);
    for change in changes {
        let len = serde_json::to_vec(&change)?.len() + 1;
        ensure!(len <= CHANGES_LEN_MAX, "the annotation '{}' is larger than 1 MiB: simplify its shape", change.id);
        request_len += len;
        match requests.last_mut() {
            Some(last) if request_len <= CHANGES_LEN_MAX && last.changes.len() < ANNOTATION_CHANGES_MAX => {
                last.changes.push(change);
            }
            _ => {
                requests.push(ChangeAnnotations { changes: vec![change] });
                request_len = len;
            }
        }
    }
    Ok(requests)
}
