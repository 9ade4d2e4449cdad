//! Notes, notices and seen marks end with what they are on.

use crate::data::{
    records::{
        cases::Cases,
        intake::PendingIntake,
        materials::Materials,
        worklist::{Notes, Notices, SlideReaders, Topic},
    },
    state::reader::{StateReader, TableReader as _},
};

pub(super) fn check(view: &dyn StateReader, is_mirrored: bool) {
    for id in view.scan_keys::<PendingIntake>(&[], None) {
        assert!(view.get_record::<Materials>(&id.unwrap()).unwrap().is_some_and(|record| record.is_scan()));
    }
    let seen = view.scan_keys::<SlideReaders>(&[], None).map(|key| Topic::Material(key.unwrap().0));
    for topic in view.scan_keys::<Notes>(&[], None).map(|key| key.unwrap().0).chain(seen) {
        let is_gone = match &topic {
            Topic::Case(id) => view.get_record::<Cases>(id).unwrap().map(|case| case.deleted_at.is_some()),
            Topic::Material(id) => view.get_record::<Materials>(id).unwrap().map(|file| file.is_deleted_for_good()),
        };
        // The notes on an unfinished upload reach a standby before the file.
        let is_early = is_mirrored && is_gone.is_none() && matches!(topic, Topic::Material(_));
        assert!(is_early || is_gone == Some(false), "{topic:?} is gone");
    }
    for ((user, number), topic) in view.scan_records::<Notices>(&[], None).map(Result::unwrap) {
        assert_eq!(view.get_record::<Notes>(&(topic, number)).unwrap().unwrap().content.to, Some(user));
    }
}
