//! Has a coordinator check the tokens that others have signed with the secret.

use crate::replicas::store::ReplicaStore;
use microtome_incoming_http::auth::Confirmer;
use microtome_proto::{Code, Problem};
use std::{sync::Arc, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) fn confirmer(store: &Arc<ReplicaStore>) -> Confirmer {
    // The store's client refers to the checker that keeps this function.
    let store = Arc::downgrade(store);
    Box::new(move |token| {
        let store = store.upgrade();
        Box::pin(async move {
            let undecided =
                |why: &str| Problem::new(Code::NotReady, format!("only a coordinator can check this token, and {why}"));
            let store = store.ok_or_else(|| undecided("the node is stopping"))?;
            let node = store.id().ok_or_else(|| undecided("the node has not been admitted yet"))?;
            let client = store.client.with_deadline(TIMEOUT).with_refused_max(Duration::ZERO);
            client.confirm_token(&node, &token).await.map_err(|_| undecided("this node cannot reach one"))?
        })
    })
}
