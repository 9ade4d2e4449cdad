//! The one wait for background work. docs/reference/metrics.md says what the leader counts as pending.

use crate::waiting::{eventually, saw};

/// Waits until nothing is pending. `metrics` returns what the coordinators answer at `/metrics`, one after the other.
pub async fn wait_until_idle<F: Future<Output = String>>(metrics: impl Fn() -> F) {
    eventually("nothing is pending", || async { saw(pending_work(&metrics().await)?).is_empty().then_some(()) }).await;
}

/// Returns the kinds of work that are pending, with their counts, or `None` if no leader has answered.
fn pending_work(metrics: &str) -> Option<Vec<&str>> {
    let mut kinds: Vec<_> = metrics.lines().filter_map(|line| line.strip_prefix("microtome_pending_work")).collect();
    if kinds.is_empty() {
        return None;
    }
    kinds.retain(|kind| !kind.ends_with(" 0"));
    Some(kinds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_can_say_that_nothing_is_pending() {
        let idle = "# TYPE microtome_pending_work gauge\nmicrotome_pending_work{kind=\"runs\"} 0\n";
        assert_eq!(pending_work(idle), Some(Vec::new()));
        let busy = format!("{idle}microtome_pending_work{{kind=\"copies\"}} 10\n");
        assert_eq!(pending_work(&busy), Some(vec!["{kind=\"copies\"} 10"]));
        assert_eq!(pending_work("microtome_raft_is_leader 0\n"), None);
    }
}
