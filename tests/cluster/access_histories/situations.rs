//! The situations in which data has leaked before, or easily could. Histories that lack one would pass without testing it.

use super::{generator::Generator, model::Verdict::*, world::*};

/// The situations in which none of the histories has ended.
pub fn missing<'a>(worlds: impl IntoIterator<Item = &'a World>) -> Vec<&'static str> {
    let mut all = worlds.into_iter().map(missing_in);
    let first = all.next().unwrap();
    all.fold(first, |so_far, next| so_far.into_iter().filter(|it| next.contains(it)).collect())
}

/// Searches for two histories that reach all situations, with the model in place of a cluster.
pub fn find_seeds() -> Option<[usize; 2]> {
    let mut earlier: Vec<Vec<&str>> = Vec::new();
    (0..2000).find_map(|seed| {
        let (mut generator, mut world) = (Generator::new(seed as u64), World::initial());
        while let Some(step) = generator.next_step(&world) {
            world.record(&step, world.verdict(&step) == Allow);
        }
        let missing = missing_in(&world);
        // Odd and even seeds have different installations.
        let fits = |other: &usize| other % 2 != seed % 2 && !earlier[*other].iter().any(|it| missing.contains(it));
        let partner = (0..seed).find(fits);
        earlier.push(missing);
        Some([partner?, seed])
    })
}

fn missing_in(world: &World) -> Vec<&'static str> {
    let any_file = |test: &dyn Fn(usize, &File) -> bool| world.files.iter().enumerate().any(|(at, it)| test(at, it));
    let any_grant = |test: &dyn Fn(usize, &Credential, &Credential) -> bool| {
        let mut all = world.credentials.iter().enumerate();
        all.any(|(at, it)| !it.revoked && it.made_with.is_some_and(|parent| test(at, it, &world.credentials[parent])))
    };
    let is_stored = |file| world.state(file) == State::Stored;
    let is_active = |person| ACCOUNTS.contains(&person) && !world.disabled.contains(&person);
    let is_share = |it: &Credential| matches!(it.scope, Scope::Link(..) | Scope::ReadKey(..) | Scope::WriteKey(_));
    let shows = |grant, hide| any_file(&|file, _| world.view(grant, file) == (Allow, hide));
    let has_working_ticket = |right| {
        any_grant(&|at, it, _| {
            matches!(it.scope, Scope::Ticket(_, own) if own == right)
                && any_file(&|file, _| world.view(at, file).0 == Allow)
        })
    };
    let ended = |how, succeeded| world.runs.iter().any(|run| run.how == how && run.succeeded == Some(succeeded));
    let reads_only_first_input = |file, it: &File| {
        let reads_first = |person| it.inputs.first().is_some_and(|first| world.reads(person, *first) == Allow);
        is_stored(file)
            && ACCOUNTS.into_iter().any(|it| is_active(it) && reads_first(it) && world.reads(it, file) == Refuse)
    };
    let hides_beside_slide = |grant, kind| {
        any_file(&|slide, _| {
            matches!(world.view(grant, slide), (Allow, Hide::Label | Hide::Identifiers))
                && any_file(&|file, it| it.kind == kind && is_stored(file) && world.place(file) == world.place(slide))
        })
    };
    let situations = [
        ("somebody reads only the first input of a result", any_file(&reads_only_first_input)),
        ("a result of a result", any_file(&|file, it| !it.inputs.is_empty() && world.sources(file) != it.inputs)),
        ("a published result", any_file(&|file, it| matches!(it.kind, Kind::ResultOf(_)) && world.has_key(file))),
        ("a result has gone with its input", any_file(&|file, it| it.own_state == State::Stored && !is_stored(file))),
        ("a held result has lost an input", any_file(&|_, it| it.held && !it.inputs.iter().all(|it| is_stored(*it)))),
        ("a file is in the trash", any_file(&|_, it| it.own_state == State::Trashed)),
        ("an upload could not be finished", any_file(&|_, it| it.own_state == State::Uploading)),
        (
            "an uploader has lost a file",
            any_file(&|file, it| {
                let is_upload = is_stored(file) && it.inputs.is_empty() && is_active(it.uploader);
                is_upload && world.reads(it.uploader, file) == Refuse && !world.sees_upload(it.uploader, file)
            }),
        ),
        (
            "a space hides something from a reader",
            (0..SPACES).map(Place::Space).any(|place| {
                ACCOUNTS.into_iter().any(|it| is_active(it) && world.is_reader(it, place) && !world.lists(it, place))
            }),
        ),
        ("a queued run was stopped", ended(Submission::Queued, false)),
        ("a paused run was stopped", ended(Submission::Paused, false)),
        ("a paused run went on", ended(Submission::Paused, true)),
        ("a schedule was stopped", ended(Submission::Schedule, false)),
        ("a batch succeeded", ended(Submission::Batch, true)),
        ("a TES task succeeded", ended(Submission::Task, true)),
        ("a share's parent was revoked", any_grant(&|_, it, parent| is_share(it) && parent.revoked)),
        ("a grant's creator was disabled", any_grant(&|_, it, _| world.disabled.contains(&it.person))),
        (
            "a share's creator was enabled again",
            any_grant(&|_, it, _| is_share(it) && it.shut_out && world.enabled_again.contains(&it.person)),
        ),
        (
            "a grant's creator got a new password",
            any_grant(&|_, it, _| it.shut_out && is_active(it.person) && !world.enabled_again.contains(&it.person)),
        ),
        (
            "a mere reader has a ticket of their own",
            any_grant(&|at, it, _| {
                let Scope::OwnTicket(file) = it.scope else { return false };
                let for_others = Scope::Ticket(file, Right::Pixels);
                world.view(at, file).0 == Allow && world.may_grant(it.person, for_others) == Refuse
            }),
        ),
        ("a ticket gives only pixels", has_working_ticket(Right::Pixels)),
        ("a ticket gives only the label", has_working_ticket(Right::Label)),
        ("a ticket gives only the original", has_working_ticket(Right::Original)),
        ("a ticket gives only results", has_working_ticket(Right::Results)),
        (
            "a ticket for results meets a run with a further input",
            any_grant(&|at, it, _| {
                let Scope::Ticket(own, Right::Results) = it.scope else { return false };
                let is_shared_result = |file, result: &File| {
                    result.inputs.len() > 1 && result.inputs.contains(&own) && world.reads(it.person, file) == Allow
                };
                world.is_valid(at) && any_file(&is_shared_result)
            }),
        ),
        (
            "a ticket has ended with its maker's rights",
            any_grant(&|at, it, _| {
                let Scope::Ticket(file, _) = it.scope else { return false };
                is_stored(file) && (!world.is_valid(at) || world.reads(it.person, file) == Refuse)
            }),
        ),
        (
            "a ticket outlasts its upload",
            any_grant(
                &|at, it, _| matches!(it.scope, Scope::UploadTicket(file) if is_stored(file) && world.is_valid(at)),
            ),
        ),
        (
            "a link shows annotations",
            any_grant(&|at, it, _| {
                matches!(it.scope, Scope::Link(..))
                    && any_file(&|file, it| {
                        it.annotated && it.kind == Kind::Slide && world.reads_annotations(at, file) == Allow
                    })
            }),
        ),
        ("a grant outlasts a logout", any_grant(&|at, _, parent| parent.logged_out && world.is_valid(at))),
        ("a share hides nothing", any_grant(&|at, it, _| is_share(it) && shows(at, Hide::Nothing))),
        (
            "a consultation hides identifiers",
            any_grant(&|at, it, _| matches!(it.scope, Scope::Consultation(..)) && shows(at, Hide::Identifiers)),
        ),
        (
            "a consultation has lost its sender",
            any_grant(&|at, it, _| {
                matches!(it.scope, Scope::Consultation(..))
                    && world.may_grant(it.person, it.scope).and(world.is_valid(at)) == Refuse
            }),
        ),
        ("a share hides labels", any_grant(&|at, _, _| shows(at, Hide::Label))),
        ("a share hides identifiers", any_grant(&|at, _, _| shows(at, Hide::Identifiers))),
        (
            "a key pair hides a report",
            any_grant(&|at, it, _| matches!(it.scope, Scope::ReadKey(..)) && hides_beside_slide(at, Kind::Report)),
        ),
        (
            "a link hides a scanned report",
            any_grant(&|at, it, _| {
                matches!(it.scope, Scope::Link(Target::Place(_), ..)) && hides_beside_slide(at, Kind::ScannedReport)
            }),
        ),
        (
            "an anonymous reader has a ticket for an annotated file",
            any_grant(&|at, it, _| {
                it.person == ANONYMOUS && any_file(&|file, it| it.annotated && world.view(at, file).0 == Allow)
            }),
        ),
    ];
    situations.into_iter().filter(|(_, is_reached)| !is_reached).map(|(name, _)| name).collect()
}
