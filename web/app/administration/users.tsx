// The list of users and service accounts.

import type { CreateUser, Team, User } from "../api/generated.ts";
import { fetchAll, serverPages } from "../api/paging.ts";
import { localTime } from "../format.ts";
import { parameter } from "../router.ts";
import { api, navigate } from "../services.ts";
import { type Actions, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { checkbox, DAY_S, fixed, password, several, text } from "../ui/dialog_fields.tsx";
import { ChoiceFilter, TextFilter } from "../ui/filters.tsx";
import { useLoad } from "../ui/hooks.ts";
import { Section } from "../ui/sections.tsx";
import { Table, type TableOptions } from "../ui/table.tsx";
import { Invitations } from "./invitations.tsx";
import { itemLink, itemPath } from "./layout.tsx";
import { joinTeam } from "./teams.tsx";
import { userRole, userState } from "./user_details.tsx";

export function UsersPart(): Child {
  const [typed, unused] = [parameter("q").trim().toLowerCase(), parameter("unused")];
  const path = unused ? `/v1/users?unused_for_s=${Number(unused) * DAY_S}` : "/v1/users";
  // The server cannot search this list, so a search reads all of it, once.
  const all = useLoad(() => (typed ? fetchAll<User>(api, path) : undefined), [path, !typed]);
  const table: TableOptions<User> = {
    label: "Users",
    source: all.value?.filter((user) => [user.name, user.display_name, user.email].join(" ").toLowerCase().includes(typed)) ?? serverPages(api, path),
    id: ({ id }) => id,
    columns: [
      ["Name", ({ id, name }) => itemLink("users", id, name)],
      ["Display name", (user) => user.display_name],
      ["E-mail address", (user) => user.email],
      ["Role", userRole],
      ["State", userState],
      ["Last login", (user) => localTime(user.last_login_at)],
    ],
    empty: "No matching users.",
  };
  const periods = Object.fromEntries([30, 90, 365].map((days) => [days, `Unused for ${days} days`]));
  const actions: Actions = [
    ["New user", () => createUser(false)],
    ["New service account", () => createUser(true)],
  ];
  return [
    <Section title="Users" buttons={actions}>
      <div class="table-controls"><TextFilter title="Find a user" name="q" /><ChoiceFilter title="Show" name="unused" options={{ "": "All accounts", ...periods }} /></div>
      {typed && !all.value ? <Pending of={all} /> : <Table key={path + typed} {...table} />}
    </Section>,
    <Invitations />,
  ];
}

async function createUser(service: boolean): Promise<void> {
  const created = await openForm({
    title: service ? "New service account" : "New user",
    text: [service && "A service account is for a scanner or a program. It has tokens instead of a password."],
    fields: {
      name: text("Name"),
      displayName: text("Display name", { optional: true }),
      email: service ? fixed("") : text("E-mail address", { type: "email", optional: true }),
      secret: service ? fixed("") : password("Password", "new"),
      teams: several("Teams", await fetchAll<Team>(api, "/v1/teams")),
      administrator: checkbox("Administrator", false, "Can see and change everything"),
    },
    action: "Create",
    send: ({ name, displayName, email, secret, teams, administrator }) => {
      const optional = { ...(displayName && { display_name: displayName }), ...(email && { email }), ...(secret && { password: secret }) };
      return api.post<User>("/v1/users", { name, service, administrator, ...optional } satisfies CreateUser).then((user) => ({ user, teams }));
    },
  });
  if (!created) return;
  navigate(itemPath("users", created.user.id));
  for (const team of created.teams) await joinTeam(team, created.user.id);
}
