// Teams and their members.

import { Edit } from "../api/edits.ts";
import type { CreateTeam, Me, PatchTeam, PutMember, Team, TeamMember, TeamRole, User } from "../api/generated.ts";
import { fetchAll, serverPages } from "../api/paging.ts";
import { nameOfLogin, personName } from "../people/colleagues.ts";
import { IntakeRuleSection } from "../intake/rule_section.tsx";
import { count, localTime } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, navigate } from "../services.ts";
import { type Actions, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { choice, fixed, several, text } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section, tableSection } from "../ui/sections.tsx";
import type { TableOptions } from "../ui/table.tsx";
import { Invitations } from "./invitations.tsx";
import { itemLink, itemPath } from "./layout.tsx";
import { alreadyMember, personInput, TEAM_ROLES } from "../people/user_and_team_lookup.ts";

export function TeamsPart({ me }: { me: Me }): Child {
  const table: TableOptions<Team> = {
    label: "Teams",
    source: serverPages(api, "/v1/teams"),
    id: ({ id }) => id,
    columns: [
      ["Name", ({ id, name }) => itemLink("teams", id, name)],
      ["Members", ({ members }) => count(members.length)],
      ["Administered by", ({ members }) => members.flatMap(({ role, name }) => (role === "administrator" ? [nameOfLogin(name)] : [])).join(", ")],
    ],
    empty: "No teams yet. The members of a team share its cases.",
  };
  return tableSection(table, [["New team", () => createTeam(me)]]);
}

export function TeamDetails({ me, id }: { me: Me; id: string }): Child {
  const loaded = useLive(() => api.get<Team>(`/v1/teams/${encodeURIComponent(id)}`), []);
  const team = loaded.value;
  if (!team) return <Pending of={loaded} />;
  const own = team.members.find(({ user }) => user === me.user?.id);
  const manages = isAdministrator() || own?.role === "administrator";
  const deleteAndReturn = (path: string) => () => api.delete(`/v1/teams/${team.id}${path}`).then(() => navigate("/manage/teams"));
  const actions: Actions = [
    manages && ["Rename", () => renameTeam(team)],
    own && ["Leave", () => confirm(`Leave ${team.name}?`, "You lose access to its cases.", "Leave", deleteAndReturn(`/members/${own.user}`))],
    manages && ["Delete", () => confirm(`Delete ${team.name}?`, "Only a team without cases can be deleted. Those in the trash count too.", "Delete", deleteAndReturn(""))],
  ];
  const memberActions = (member: TeamMember): Actions => [
    ["Change role", () => setMember(team, member)],
    member !== own && ["Remove", () => removeMember(team, member)],
  ];
  const members: TableOptions<TeamMember> = {
    label: "Members",
    source: team.members,
    id: ({ user }) => user,
    columns: [
      ["Name", ({ name }) => nameOfLogin(name)],
      ["Role", ({ role }) => TEAM_ROLES[role]],
    ],
    empty: "No members.",
    ...(manages && { actions: memberActions }),
  };
  return [
    <Section title={team.name} buttons={actions}>{properties({ Created: localTime(team.created_at) })}</Section>,
    tableSection(members, [manages && ["Add a member", () => setMember(team)]]),
    manages && <IntakeRuleSection team={team.id} />,
    manages && <Invitations team={team} />,
  ];
}

async function createTeam(me: Me): Promise<void> {
  const team = await openForm({
    title: "New team",
    fields: {
      name: text("Name"),
      administrator: isAdministrator() ? personInput("Team administrator", me.user?.name) : fixed(me.user?.id ?? ""),
    },
    action: "Create",
    send: (values) => api.post<Team>("/v1/teams", values satisfies CreateTeam),
  });
  if (team) navigate(itemPath("teams", team.id));
}

function renameTeam(team: Team): Promise<unknown> {
  const valuesOf = ({ name }: Team) => ({ name }) satisfies PatchTeam;
  const edit = new Edit(api, `/v1/teams/${team.id}`, valuesOf(team), valuesOf);
  return openForm({
    title: `Rename ${team.name}`,
    fields: { name: text("Name", { value: team.name }) },
    action: "Save",
    send: (values) => edit.save(values),
  });
}

function setMember(team: Team, member?: TeamMember): Promise<unknown> {
  return openForm({
    title: member ? `Role of ${nameOfLogin(member.name)}` : `Add a member to ${team.name}`,
    fields: { user: member ? fixed(member.user) : personInput("User"), role: choice("Role", TEAM_ROLES, member?.role) },
    action: "Save",
    send: async ({ user, role }) => {
      if (!member) await refuseMember(team, user);
      return joinTeam(team, user, role);
    },
  });
}

async function refuseMember({ id }: Team, typed: string): Promise<void> {
  // A colleague may have added them while the form was open.
  const { members } = await api.get<Team>(`/v1/teams/${id}`);
  const found = members.find(({ user, name }) => user === typed || name.toLowerCase() === typed.toLowerCase());
  if (found) throw alreadyMember(nameOfLogin(found.name), TEAM_ROLES[found.role]);
}

function removeMember(team: Team, { name, user }: TeamMember): Promise<unknown> {
  const send = () => api.delete(`/v1/teams/${team.id}/members/${user}`);
  return confirm(`Remove ${nameOfLogin(name)}?`, `They lose access to the cases of ${team.name}.`, "Remove", send);
}

export function joinTeam({ id }: Team, user: string, role: TeamRole = "member"): Promise<unknown> {
  return api.put(`/v1/teams/${id}/members/${encodeURIComponent(user)}`, { role } satisfies PutMember);
}

export function UserTeams({ user }: { user: User }): Child {
  const { value: teams } = useLive(() => fetchAll<Team>(api, "/v1/teams"), []);
  if (!teams) return null;
  const joined = teams.flatMap((team) => team.members.filter((member) => member.user === user.id).map((member) => ({ team, member })));
  const others = teams.filter((other) => !joined.some(({ team }) => team === other));
  const send = ({ chosen }: { chosen: Team[] }): Promise<unknown> => Promise.all(chosen.map((team) => joinTeam(team, user.id)));
  const add = (): Promise<unknown> => openForm({ title: `Teams of ${personName(user)}`, fields: { chosen: several("Teams", others) }, action: "Add", send });
  const table: TableOptions<(typeof joined)[number]> = {
    label: "Teams",
    source: joined,
    id: ({ team }) => team.id,
    columns: [["Team", ({ team }) => team.name], ["Role", ({ member }) => TEAM_ROLES[member.role]]],
    empty: "In no team.",
    actions: ({ team, member }) => [["Change role", () => setMember(team, member)], ["Remove", () => removeMember(team, member)]],
  };
  return tableSection(table, [others.length > 0 && ["Add to a team", add]]);
}
