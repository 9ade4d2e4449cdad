//! Recovery of the applied state after shutdown, crashes and damage.

use super::*;

fn put(state: &State, position: &str, changes: &[(&str, Option<&str>)]) {
    let changes = changes
        .iter()
        .map(|(key, record)| (key.as_bytes().to_vec(), record.map(|record| record.as_bytes().to_vec())))
        .collect();
    state.apply(position.as_bytes().to_vec(), |_| Ok((changes, ()))).unwrap();
}

fn keys(state: &State) -> Vec<String> {
    state.read(|view| {
        let keys = view.scan(b"k", None).map(|entry| String::from_utf8(entry.unwrap().0).unwrap());
        keys.collect()
    })
}

#[test]
fn the_applied_position_survives_reopening() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state");
    let (state, opened) = State::open(&path).unwrap();
    assert_eq!(opened, OpenOutcome::Empty);
    put(&state, "one", &[("k1", Some("a")), ("k2", Some("b"))]);
    put(&state, "two", &[("k1", None), ("k3", Some("c")), ("k3", Some("d"))]);
    drop(state);
    let (state, opened) = State::open(&path).unwrap();
    assert_eq!(opened, OpenOutcome::At(b"two".to_vec()));
    assert_eq!(keys(&state), ["k2", "k3"]);
    assert_eq!(state.read(|view| view.get(b"k3").unwrap()).unwrap(), b"d");
}

#[test]
fn a_scan_resumes_after_a_key_and_ends_with_its_prefix() {
    let folder = tempfile::tempdir().unwrap();
    let (state, _) = State::open(&folder.path().join("state")).unwrap();
    put(&state, "one", &[("a1", Some("")), ("b1", Some("")), ("b2", Some("")), ("c1", Some(""))]);
    let scan = |prefix: &str, after: Option<&str>| {
        let scanned =
            state.read(|view| view.scan(prefix.as_bytes(), after.map(str::as_bytes)).collect::<Result<Vec<_>, _>>());
        scanned.unwrap().len()
    };
    assert_eq!((scan("b", None), scan("b", Some("b1")), scan("b", Some("b2")), scan("b", Some("a"))), (2, 1, 0, 2));
}

/// Regression test: a power failure lost some of sled's pages, and it opened without error in an inconsistent state.
#[test]
fn an_inconsistent_state_is_cleared() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state");
    let (state, _) = State::open(&path).unwrap();
    put(&state, "one", &[("k1", Some("a")), ("k2", Some("b"))]);
    state.db.insert("k1", "older").unwrap();
    drop(state);
    let (state, opened) = State::open(&path).unwrap();
    assert!(matches!(opened, OpenOutcome::Emptied(_)), "{opened:?}");
    assert!(keys(&state).is_empty());
    drop(state);
    assert_eq!(State::open(&path).unwrap().1, OpenOutcome::Empty);
}

#[test]
fn truncated_and_overwritten_files_are_detected() {
    for damage in [truncate as fn(&Path), overwrite] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state");
        let (state, _) = State::open(&path).unwrap();
        let record = "x".repeat(1000);
        for n in 0..3000 {
            put(&state, &format!("stamp {n}"), &[(format!("k{n:04}").as_str(), Some(record.as_str()))]);
        }
        drop(state);
        damage(&path.join("db"));
        let (state, opened) = State::open(&path).unwrap();
        match opened {
            // An older but consistent state is fine, since the log is replayed from its position.
            OpenOutcome::At(position) => {
                let position = String::from_utf8(position).unwrap();
                let last: usize = position.strip_prefix("stamp ").unwrap().parse().unwrap();
                assert_eq!(keys(&state).len(), last + 1);
            }
            OpenOutcome::Empty | OpenOutcome::Emptied(_) => assert!(keys(&state).is_empty()),
        }
    }
}

fn truncate(file: &Path) {
    let len = fs::metadata(file).unwrap().len();
    fs::File::options().write(true).open(file).unwrap().set_len(len / 2).unwrap();
}

fn overwrite(file: &Path) {
    use std::os::unix::fs::FileExt as _;
    let len = fs::metadata(file).unwrap().len();
    fs::File::options().write(true).open(file).unwrap().write_all_at(&[0xa5; 70_000], len / 3).unwrap();
}

#[test]
fn a_state_that_could_not_be_read_is_emptied_at_the_next_start() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state");
    let (state, _) = State::open(&path).unwrap();
    put(&state, "one", &[("k1", Some("a"))]);
    state.mark_damaged();
    drop(state);
    assert!(matches!(State::open(&path).unwrap().1, OpenOutcome::Emptied(_)));
    assert_eq!(State::open(&path).unwrap().1, OpenOutcome::Empty);
}

#[test]
fn a_frozen_state_ignores_concurrent_writes() {
    let folder = tempfile::tempdir().unwrap();
    let (state, _) = State::open(&folder.path().join("state")).unwrap();
    let state = Arc::new(state);
    for n in 0..2000 {
        put(&state, "before", &[(format!("k{n:04}").as_str(), Some("old"))]);
    }
    let mut frozen = state.freeze();
    let mut seen = Vec::new();
    let mut n = 0;
    while let Some(records) = frozen.next().unwrap() {
        seen.extend(records);
        put(
            &state,
            "after",
            &[(format!("k{:04}", 1999 - n).as_str(), Some("new")), (format!("k{n:04}").as_str(), None)],
        );
        put(&state, "after", &[(format!("later{n}").as_str(), Some("new"))]);
        n += 1;
    }
    assert_eq!((frozen.position(), frozen.records()), (b"before".as_slice(), 2000));
    assert_eq!(seen.len(), 2000);
    assert!(seen.iter().all(|(key, record)| key.starts_with(b"k") && record == b"old"));
}

#[test]
fn replacing_the_state_aborts_scans_and_drops_old_records() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state");
    let (state, _) = State::open(&path).unwrap();
    let state = Arc::new(state);
    put(&state, "one", &[("k1", Some("a"))]);
    let mut frozen = state.freeze();
    let records = (0..1500).map(|n| Ok((format!("k9{n:04}").into_bytes(), b"b".to_vec())));
    state.replace(b"nine".to_vec(), records).unwrap();
    assert_eq!(frozen.next().unwrap_err().kind(), io::ErrorKind::Interrupted);
    drop(frozen);
    drop(state);
    let (state, opened) = State::open(&path).unwrap();
    assert_eq!(opened, OpenOutcome::At(b"nine".to_vec()));
    assert_eq!(keys(&state).len(), 1500);
}
