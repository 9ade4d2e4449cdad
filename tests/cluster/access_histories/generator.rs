//! Chooses the steps of a history from a seed.
//!
//! Uniformly random steps would nearly all be refused. So the generator shuffles a fixed mix of themes, and for each draws
//! steps until the model gives the verdict that it wants.

use super::{
    model::Verdict,
    steps::{Action, Protocol, Step},
    world::*,
};
use rand::{
    Rng, SeedableRng,
    rngs::StdRng,
    seq::{IteratorRandom, SliceRandom},
};

#[derive(Clone, Copy)]
enum Theme {
    Join,
    Upload,
    UploadByS3,
    BeginUpload,
    FinishUpload,
    Annotate,
    Rename,
    Move,
    Trash,
    Restore,
    Delete,
    Hold,
    Open,
    Policy,
    Submit(Submission),
    Resume,
    OwnTicket,
    Ticket(Right),
    Redirect,
    Link,
    Consult,
    ReadKey,
    WriteKey,
    RemoveUploader,
    DisturbRun,
    LogOut,
    Revoke,
    Unshare,
    Disable,
    Enable,
    ReplacePassword,
}

/// Themes, and how often each is allowed and refused.
/// The phases fill the cluster, use it, take rights away, end waiting work, and make tickets that still hold at the end.
#[rustfmt::skip]
const PHASES: [&[(Theme, usize)]; 6] = {
    use {Right::*, Submission::*, Theme::*};
    [
        &[(Join, 16), (Open, 1)],
        &[(Upload, 9), (WriteKey, 1), (BeginUpload, 2)],
        &[
            (UploadByS3, 1), (Annotate, 6), (Move, 1), (Policy, 1), (Redirect, 3), (Link, 3), (ReadKey, 2),
            (Submit(Run), 3), (Submit(Batch), 1), (Submit(Task), 1), (Submit(Paused), 2), (Submit(Schedule), 1),
            (Consult, 3), (OwnTicket, 1), (Ticket(Pixels), 1), (Ticket(Original), 1),
        ],
        &[
            (Join, 3), (Upload, 2), (Annotate, 1), (Rename, 2), (Move, 2), (Trash, 2), (Restore, 1), (Delete, 1),
            (Hold, 2), (Open, 1), (Policy, 1), (Redirect, 1), (Link, 3), (ReadKey, 1), (Submit(Run), 2),
            (Submit(Queued), 1), (Resume, 1), (RemoveUploader, 2), (DisturbRun, 1), (LogOut, 1), (Revoke, 2),
            (Unshare, 1), (Disable, 2), (ReplacePassword, 1), (OwnTicket, 1), (Ticket(Results), 1),
        ],
        &[(Enable, 1), (FinishUpload, 2), (UploadByS3, 1), (Resume, 3)],
        &[(Ticket(Pixels), 1), (Ticket(Label), 1), (Ticket(Original), 1), (Ticket(Results), 3)],
    ]
};
const DRAWS: usize = 200;
const POLICIES: [Hide; 4] = [Hide::Nothing, Hide::Nothing, Hide::Label, Hide::Identifiers];

pub struct Generator {
    random: StdRng,
    /// The remaining themes, the last first, each with the wanted verdict.
    plan: Vec<(Theme, Verdict)>,
    has_disturbed_queue: bool,
}

impl Generator {
    pub fn new(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut plan = Vec::new();
        for phase in PHASES.iter().rev() {
            let start = plan.len();
            plan.extend(
                phase
                    .iter()
                    .flat_map(|&(theme, count)| [(theme, Verdict::Allow), (theme, Verdict::Refuse)].repeat(count)),
            );
            plan[start..].shuffle(&mut random);
        }
        Self { random, plan, has_disturbed_queue: false }
    }

    pub fn next_step(&mut self, world: &World) -> Option<Step> {
        if let Some(action) = self.follow_up(world) {
            return Some(Step { credential: world.login(ADMINISTRATOR), action });
        }
        loop {
            let (theme, wanted) = self.plan.pop()?;
            // The administrator acts only if nobody else can.
            for draw in 0..DRAWS {
                let person = if draw < DRAWS * 3 / 4 { self.pick(1..PEOPLE.len())? } else { ADMINISTRATOR };
                let step = self.draw(world, theme, person);
                if step.as_ref().is_some_and(|step| world.verdict(step) == wanted) {
                    return step;
                }
            }
        }
    }

    /// Replaces a token that has ended, or completes a run that does not wait to be resumed.
    fn follow_up(&mut self, world: &World) -> Option<Action> {
        let is_locked_out = |person: &usize| !world.disabled.contains(person) && !world.is_valid(world.login(*person));
        if let Some(person) = (0..PEOPLE.len()).find(is_locked_out) {
            return Some(Action::LogIn(person));
        }
        let run = world.runs.last().filter(|run| run.succeeded.is_none())?;
        match run.how {
            Submission::Paused | Submission::Schedule => None,
            Submission::Queued if !self.has_disturbed_queue => {
                self.has_disturbed_queue = true;
                (0..DRAWS).find_map(|_| self.disturb(world, run)).or_else(|| self.follow_up(world))
            }
            _ => {
                self.has_disturbed_queue = false;
                Some(Action::Execute(world.runs.len() - 1))
            }
        }
    }

    fn draw(&mut self, world: &World, theme: Theme, person: usize) -> Option<Step> {
        let mut credential = world.login(person);
        let files = |state| world.files_where(|file| world.state(file) == state);
        let credentials = || world.credentials.iter().enumerate();
        let waiting = (0..world.runs.len()).filter(|run| world.runs[*run].succeeded.is_none());
        let file = self.pick(files(State::Stored));
        let (space, case) = (self.pick(0..SPACES)?, self.pick(0..CASES)?);
        let place = if self.chance(0.75) { Place::Space(space) } else { Place::Case(case) };
        let user = self.pick(ACCOUNTS.filter(|user| !world.disabled.contains(user)))?;
        let member = if self.chance(0.85) { Member::User(user) } else { Member::Team(case) };
        let kind = self.pick([Kind::Slide, Kind::Slide, Kind::Slide, Kind::Report, Kind::ScannedReport])?;
        let action = match theme {
            Theme::Join if self.chance(0.25) => {
                Action::SetTeamRole { team: case, user, role: self.pick([TeamRole::Member, TeamRole::Administrator]) }
            }
            Theme::Join => {
                use SpaceRole::*;
                Action::SetSpaceRole(space, member, self.pick([Dropper, Reader, Reader, Writer, Writer, Manager]))
            }
            Theme::Upload | Theme::BeginUpload => {
                let place = match person {
                    // The token's space would take precedence over another.
                    VISITOR | SCANNER => self.chance(0.4).then_some(Place::Space(TOKEN_SPACE))?,
                    _ if person != ANONYMOUS && self.chance(0.05) => Place::Own(person),
                    _ => place,
                };
                let protocol = match (theme, place) {
                    (Theme::BeginUpload, _) => Protocol::Unfinished,
                    (_, Place::Space(_)) if world.files.len().is_multiple_of(3) => {
                        credential = world.login(ADMINISTRATOR);
                        Protocol::Source
                    }
                    (_, Place::Space(_)) if self.chance(0.5) => self.pick([Protocol::PutByKey, Protocol::Swift])?,
                    _ => self.pick([Protocol::Rest, Protocol::Tus])?,
                };
                Action::Upload(kind, place, protocol)
            }
            Theme::UploadByS3 => {
                let (key, it) = self.pick(credentials())?;
                let (Scope::WriteKey(space) | Scope::ReadKey(Some(space), _)) = it.scope else { return None };
                credential = key;
                Action::Upload(kind, Place::Space(space), Protocol::S3)
            }
            Theme::FinishUpload => {
                let file = self.pick(files(State::Uploading))?;
                credential = if self.chance(0.6) {
                    credentials().find(|(_, it)| it.scope == Scope::UploadTicket(file))?.0
                } else {
                    world.login(world.files[file].uploader)
                };
                Action::FinishUpload(file)
            }
            Theme::Annotate => Action::Annotate(file.filter(|file| !world.files[*file].annotated)?),
            Theme::Rename => Action::Rename(file?),
            Theme::Move => {
                let File { uploader, ref inputs, .. } = world.files[file?];
                let goes_home = inputs.is_empty() && ACCOUNTS.contains(&uploader) && self.chance(0.1);
                let is_in_case = matches!(world.place(file?), Place::Case(_));
                let to = if goes_home && is_in_case { Place::Own(uploader) } else { Place::Case(case) };
                Action::Move(file.filter(|file| world.place(*file) != to)?, to)
            }
            Theme::Trash => Action::Trash(file.filter(|file| has_clear_end(world, *file))?),
            Theme::Delete => {
                let file = self.pick([files(State::Stored), files(State::Trashed)].concat());
                Action::Delete(file.filter(|file| has_clear_end(world, *file))?)
            }
            Theme::Restore => {
                let file = self.pick(files(State::Trashed)).filter(|file| has_its_inputs(world, *file))?;
                // The manual does not say whether a result that was trashed by itself returns with its input.
                let is_apart = |it| world.is_derived_from(it, file) && world.files[it].own_state == State::Trashed;
                world.files_where(is_apart).is_empty().then_some(Action::Restore(file))?
            }
            Theme::Hold => {
                let file = file.filter(|file| has_its_inputs(world, *file))?;
                let File { held, ref inputs, .. } = world.files[file];
                (held || !inputs.is_empty() || self.chance(0.2)).then_some(Action::Hold(file, !held))?
            }
            Theme::Open => {
                use Visibility::*;
                let visibility = self.pick([Private, Public, Anonymous, Anonymous]);
                Action::SetVisibility(space, visibility.filter(|it| *it != world.spaces[space].visibility)?)
            }
            Theme::Policy => {
                let hide = self.pick(POLICIES[1..].iter().copied())?;
                // Only the administrator sets a space's policy, and would otherwise rarely get a turn.
                credential = if self.chance(0.2) { world.login(ADMINISTRATOR) } else { credential };
                if self.chance(0.6) { Action::SetPolicy(space, hide) } else { Action::HideFrom(space, member, hide) }
            }
            Theme::Submit(how) => {
                let is_task = how == Submission::Task;
                let mut inputs = files(State::Stored);
                inputs.retain(|it| !is_task || world.has_key(*it));
                inputs.retain(|it| world.reads(person, *it) == Verdict::Allow || self.chance(0.2));
                inputs.shuffle(&mut self.random);
                let mut inputs = inputs.get(..self.pick([1, 2, 2, 2, 3])?)?.to_vec();
                // A batch takes its inputs in the order of their creation.
                if matches!(how, Submission::Batch | Submission::Schedule) {
                    inputs.sort_unstable();
                }
                Action::Submit { inputs, to: (is_task || self.chance(0.5)).then_some(space), how }
            }
            Theme::Resume => {
                credential = world.login(ADMINISTRATOR);
                Action::Execute(self.pick(waiting)?)
            }
            Theme::OwnTicket => Action::Grant(Scope::OwnTicket(file?)),
            Theme::Ticket(Right::Results) => {
                let inputs_max = self.pick([1, 1, 1, 3])?;
                let runs =
                    world.runs.iter().filter(|run| run.succeeded == Some(true) && run.inputs.len() <= inputs_max);
                let input = self.pick(runs.flat_map(|run| &run.inputs))?;
                if world.state(*input) != State::Stored {
                    return None;
                }
                Action::Grant(Scope::Ticket(*input, Right::Results))
            }
            Theme::Ticket(right) => Action::Grant(Scope::Ticket(file?, right)),
            Theme::Redirect => {
                credential = if self.chance(0.3) { world.login(ANONYMOUS) } else { credential };
                Action::Grant(Scope::Redirect(file?))
            }
            Theme::Link => {
                let target = if self.chance(0.7) { Target::Place(place) } else { Target::File(file?) };
                Action::Grant(Scope::Link(target, self.pick(POLICIES)?, self.chance(0.5)))
            }
            Theme::Consult => {
                let Place::Case(case) = place else { return None };
                Action::Grant(Scope::Consultation(
                    case,
                    self.pick([Hide::Nothing, Hide::Label, Hide::Identifiers, Hide::Identifiers])?,
                    self.chance(0.5),
                ))
            }
            Theme::ReadKey => Action::Grant(Scope::ReadKey(self.chance(0.8).then_some(space), self.pick(POLICIES)?)),
            Theme::WriteKey => Action::Grant(Scope::WriteKey(space)),
            Theme::RemoveUploader => {
                let state = self.pick([State::Stored, State::Uploading])?;
                let file = self.pick(files(state))?;
                removal(world, world.files[file].uploader, world.place(file))?
            }
            Theme::DisturbRun => {
                credential = world.login(ADMINISTRATOR);
                let run = self.pick(waiting)?;
                self.disturb(world, &world.runs[run])?
            }
            Theme::LogOut => {
                let has_granted = credentials().any(|(_, it)| it.made_with == Some(credential));
                ((1..SERVICE).contains(&person) && has_granted && world.is_valid(credential))
                    .then_some(Action::LogOut)?
            }
            Theme::Revoke => {
                let (grant, it) = self.pick(credentials())?;
                let is_token = matches!(it.scope, Scope::Ticket(..) | Scope::OwnTicket(_) | Scope::UploadTicket(_));
                credential = world.login(ADMINISTRATOR);
                revocation(world, if is_token && self.chance(0.5) { grant } else { it.made_with? })?
            }
            Theme::Unshare => {
                let (share, it) = self.pick(credentials()).filter(|(share, _)| world.is_valid(*share))?;
                match it.scope {
                    Scope::Link(Target::File(file), ..) if world.state(file) != State::Stored => return None,
                    Scope::Consultation(..) => Action::EndGrant(share),
                    Scope::Link(..) | Scope::ReadKey(..) | Scope::WriteKey(_) => {
                        self.pick([Action::Unshare(share), Action::EndGrant(share)])?
                    }
                    _ => return None,
                }
            }
            Theme::Enable => {
                let is_waiting = |user: &usize| world.disabled.contains(user) && !world.removed.contains(user);
                Action::Enable(self.pick((1..SERVICE).filter(is_waiting))?)
            }
            Theme::ReplacePassword if user == person || user == SERVICE => return None,
            Theme::ReplacePassword => Action::ReplacePassword(user),
            Theme::Disable if user == person => return None,
            Theme::Disable => self.pick([Action::Disable(user), Action::RemoveAccount(user)])?,
        };
        Some(Step { credential, action })
    }

    /// Takes away something that a waiting run needs.
    fn disturb(&mut self, world: &World, run: &Run) -> Option<Action> {
        let (input, submitter) = (*self.pick(&run.inputs)?, world.credentials[run.credential].person);
        match self.pick(0..8)? {
            0 => (world.state(input) == State::Stored && has_clear_end(world, input)).then_some(Action::Trash(input)),
            1 => revocation(world, run.credential),
            2 | 3 => removal(world, submitter, Place::Space(run.to?)),
            _ => removal(world, submitter, world.place(input)),
        }
    }

    fn pick<T>(&mut self, choices: impl IntoIterator<Item = T>) -> Option<T> {
        choices.into_iter().choose_stable(&mut self.random)
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.random.random_bool(probability)
    }
}

fn has_its_inputs(world: &World, file: usize) -> bool {
    world.files[file].inputs.iter().all(|input| world.state(*input) == State::Stored)
}

/// The manual does not say whether the results of a held result go with that result's input.
fn has_clear_end(world: &World, file: usize) -> bool {
    let held = world.files_where(|it| world.files[it].held && world.is_derived_from(it, file));
    !world.files.iter().flat_map(|it| &it.inputs).any(|input| held.contains(input))
}

fn removal(world: &World, user: usize, place: Place) -> Option<Action> {
    match place {
        _ if world.disabled.contains(&user) => None,
        Place::Space(space) if world.spaces[space].members.contains_key(&Member::User(user)) => {
            Some(Action::SetSpaceRole(space, Member::User(user), None))
        }
        Place::Case(team) if world.teams[team].contains_key(&user) => {
            Some(Action::SetTeamRole { team, user, role: None })
        }
        _ => None,
    }
}

fn revocation(world: &World, token: usize) -> Option<Action> {
    let is_needed = matches!(world.credentials[token].person, ADMINISTRATOR | ANONYMOUS);
    (!is_needed && world.is_valid(token)).then_some(Action::RevokeToken(token))
}
