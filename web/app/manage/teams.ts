// Teams and their members.

import type { CreateTeam, PatchTeam, PutMember, Team, TeamMember } from "../api/generated.ts";
import { localPages, serverPages } from "../api/paging.ts";
import type { Child } from "../dom.ts";
import { count, localTime } from "../format.ts";
import { confirm, openForm } from "../forms/form_dialog.ts";
import { choice, fixed, text } from "../forms/dialog_fields.ts";
import type { Actions } from "../tables/action.ts";
import type { TableOptions } from "../tables/table.ts";
import { invitationsSection } from "./invitations.ts";
import { type Context, itemLink, itemPath, properties, section, tableSection } from "./layout.ts";
import { TEAM_ROLES, personInput } from "./user_and_team_lookup.ts";

export function teamsPart(context: Context): Child[] {
  const table: TableOptions<Team> = {
    label: "Teams",
    source: serverPages(context.api, "/v1/teams"),
    key: ({ id }) => id,
    columns: [
      ["Name", ({ id, name }) => itemLink("teams", id, name)],
      ["Members", ({ members }) => count(members.length)],
      ["Administered by", ({ members }) => members.flatMap(({ role, name }) => (role === "administrator" ? [name] : [])).join(", ")],
    ],
    empty: "No teams yet. The members of a team share its cases.",
  };
  return [tableSection(table, [["New team", () => createTeam(context)]])];
}

export async function teamDetails(context: Context, id: string): Promise<Child[]> {
  const { api, me, reload } = context;
  const team = await api.get<Team>(`/v1/teams/${encodeURIComponent(id)}`);
  const own = team.members.find(({ user }) => user === me.user?.id);
  const manages = me.administrator === true || own?.role === "administrator";
  const deleteAndReturn = (path: string) => () => api.delete(`/v1/teams/${team.id}${path}`).then(() => context.navigate("/manage/teams"));
  const actions: Actions = [
    manages && ["Rename", () => renameTeam(context, team)],
    own && ["Leave", () => confirm(`Leave ${team.name}?`, "You lose access to its cases.", "Leave", deleteAndReturn(`/members/${own.user}`))],
    manages && ["Delete", () => confirm(`Delete ${team.name}?`, "Only a team without cases can be deleted.", "Delete", deleteAndReturn(""))],
  ];
  const memberActions = (member: TeamMember): Actions => [
    ["Change role", () => setMember(context, team, member)],
    member !== own && ["Remove", () => removeMember(context, team, member)],
  ];
  const members: TableOptions<TeamMember> = {
    label: "Members",
    source: localPages(() => team.members),
    key: ({ user }) => user,
    columns: [
      ["Name", ({ name }) => name],
      ["Role", ({ role }) => TEAM_ROLES[role]],
    ],
    empty: "No members.",
    onChange: reload,
    ...(manages && { actions: memberActions }),
  };
  return [
    section(team.name, actions, reload, properties({ Created: localTime(team.created_at), ID: team.id })),
    tableSection(members, [manages && ["Add a member", () => setMember(context, team)]]),
    manages && invitationsSection(context, team),
  ];
}

async function createTeam(context: Context): Promise<void> {
  const { api, me } = context;
  const team = await openForm({
    title: "New team",
    fields: {
      name: text("Name"),
      administrator: me.administrator ? personInput(context, "Team administrator", me.user?.name) : fixed(me.user?.id ?? ""),
    },
    action: "Create",
    send: (values) => api.post<Team>("/v1/teams", values satisfies CreateTeam),
  });
  if (team) context.navigate(itemPath("teams", team.id));
}

function renameTeam({ api }: Context, team: Team): Promise<unknown> {
  return openForm({
    title: `Rename ${team.name}`,
    fields: { name: text("Name", { value: team.name }) },
    action: "Save",
    send: (values) => api.patch(`/v1/teams/${team.id}`, values satisfies PatchTeam),
  });
}

function setMember(context: Context, team: Team, member?: TeamMember): Promise<unknown> {
  return openForm({
    title: member ? `Role of ${member.name}` : `Add a member to ${team.name}`,
    fields: { user: member ? fixed(member.user) : personInput(context, "User"), role: choice("Role", TEAM_ROLES, member?.role) },
    action: "Save",
    send: ({ user, role }) => context.api.put(`/v1/teams/${team.id}/members/${encodeURIComponent(user)}`, { role } satisfies PutMember),
  });
}

function removeMember({ api }: Context, team: Team, { name, user }: TeamMember): Promise<unknown> {
  const send = () => api.delete(`/v1/teams/${team.id}/members/${user}`);
  return confirm(`Remove ${name}?`, `They lose access to the cases of ${team.name}.`, "Remove", send);
}
