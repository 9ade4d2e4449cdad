// The list of users and service accounts.

import type { CreateUser, User } from "../api/generated.ts";
import { type PageSource, fetchAll, localPages, serverPages } from "../api/paging.ts";
import { type Child, h } from "../dom.ts";
import { localTime } from "../format.ts";
import { LabelledControl } from "../forms/field.ts";
import { openForm } from "../forms/form_dialog.ts";
import { DAY_S, checkbox, fixed, password, text } from "../forms/dialog_fields.ts";
import type { Actions } from "../tables/action.ts";
import { Table } from "../tables/table.ts";
import { invitationsSection } from "./invitations.ts";
import { type Context, itemLink, itemPath, section } from "./layout.ts";
import { userRole, userState } from "./user_details.ts";

export function usersPart(context: Context): Child[] {
  const { api } = context;
  const search = h("input", { type: "search" });
  const periods = [30, 90, 365].map((days) => h("option", { value: days * DAY_S }, `Unused for ${days} days`));
  const unused = h("select", {}, h("option", { value: "" }, "All accounts"), ...periods);
  // The server cannot search this list, so a search reads all of it, once.
  const wholeLists = new Map<string, User[]>();
  const source: PageSource<User> = async (cursor) => {
    const path = unused.value === "" ? "/v1/users" : `/v1/users?unused_for_s=${unused.value}`;
    const typed = search.value.trim().toLowerCase();
    if (typed === "") return serverPages<User>(api, path)(cursor);
    const all = wholeLists.get(path) ?? (await fetchAll<User>(api, path));
    wholeLists.set(path, all);
    const matches = (user: User): boolean => [user.name, user.display_name, user.email].join(" ").toLowerCase().includes(typed);
    return localPages(() => all.filter(matches))(cursor);
  };
  const table = new Table<User>({
    label: "Users",
    source,
    key: ({ id }) => id,
    columns: [
      ["Name", ({ id, name }) => itemLink("users", id, name)],
      ["Display name", (user) => user.display_name],
      ["E-mail address", (user) => user.email],
      ["Role", userRole],
      ["State", userState],
      ["Last login", (user) => localTime(user.last_login_at)],
    ],
    empty: "No matching users.",
  });
  const controls = h(
    "div",
    { class: "table-controls", oninput: () => void table.reload([]) },
    new LabelledControl(search, "Find a user").element,
    new LabelledControl(unused, "Show").element,
  );
  const actions: Actions = [
    ["New user", () => createUser(context, false)],
    ["New service account", () => createUser(context, true)],
  ];
  return [section("Users", actions, undefined, controls, table.element), invitationsSection(context)];
}

async function createUser({ api, navigate }: Context, service: boolean): Promise<void> {
  const user = await openForm({
    title: service ? "New service account" : "New user",
    text: [service && "A service account is for a scanner or a program. It has tokens instead of a password."],
    fields: {
      name: text("Name"),
      displayName: text("Display name", { optional: true }),
      email: service ? fixed("") : text("E-mail address", { type: "email", optional: true }),
      secret: service ? fixed("") : password("Password", "new"),
      administrator: checkbox("Administrator", false, "Can see and change everything"),
    },
    action: "Create",
    send: ({ name, displayName, email, secret, administrator }) => {
      const optional = { ...(displayName && { display_name: displayName }), ...(email && { email }), ...(secret && { password: secret }) };
      return api.post<User>("/v1/users", { name, service, administrator, ...optional } satisfies CreateUser);
    },
  });
  if (user) navigate(itemPath("users", user.id));
}
