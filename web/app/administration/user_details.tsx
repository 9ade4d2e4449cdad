// One user, as administrators see them.

import { Edit } from "../api/edits.ts";
import type { Leftover, PatchUser, User } from "../api/generated.ts";
import { personName } from "../people/colleagues.ts";
import { localTime } from "../format.ts";
import { api, navigate, store } from "../services.ts";
import { type Actions, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm, showMessage } from "../ui/dialog.tsx";
import { checkbox, password, text } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section } from "../ui/sections.tsx";
import { sessionsSection } from "./sessions.tsx";
import { UserTeams } from "./teams.tsx";

type Save = (patch: PatchUser) => Promise<User>;

export function userRole({ service, administrator }: User): string {
  if (service) return administrator ? "Service account, administrator" : "Service account";
  return administrator ? "Administrator" : "User";
}

export function userState(user: User): string {
  return user.removing_since ? "Being deleted" : user.disabled ? "Disabled" : "Active";
}

export function userProperties(user: User): Child {
  return properties({
    Name: user.name,
    "Display name": user.display_name,
    "E-mail address": user.email,
    Role: userRole(user),
    State: userState(user),
    "Identity provider": user.issuer,
    Created: localTime(user.created_at),
    "Last login": localTime(user.last_login_at),
    ID: user.id,
  });
}

export function UserDetails({ id }: { id: string }): Child {
  const path = `/v1/users/${encodeURIComponent(id)}`;
  const loaded = useLive(() => api.get<User>(path), []);
  const user = loaded.value;
  if (!user) return <Pending of={loaded} />;
  const save: Save = (patch) => api.patch(path, patch);
  const disable = () =>
    confirm(`Disable ${user.name}?`, "All their logins, links, key pairs and tokens end for good. Their files are kept.", "Disable", () => save({ disabled: true })).then(showLeftovers);
  const actions: Actions = [
    ["Edit", () => editUser(user, path)],
    !user.service && !user.issuer && ["Set password", () => setPassword(user, save).then(showLeftovers)],
    user.disabled ? ["Enable", () => save({ disabled: false })] : ["Disable", disable],
    ["Delete", () => deleteUser(user)],
  ];
  return [<Section title={personName(user)} buttons={actions}>{userProperties(user)}</Section>, <UserTeams user={user} />, sessionsSection(user)];
}

function editUser(user: User, path: string): Promise<unknown> {
  const valuesOf = ({ name, display_name, email, administrator }: User) =>
    ({ name, display_name: display_name ?? null, email: email ?? null, administrator: administrator ?? false }) satisfies PatchUser;
  const edit = new Edit(api, path, valuesOf(user), valuesOf);
  return openForm({
    title: `Edit ${user.name}`,
    fields: {
      name: text("Name", { value: user.name }),
      displayName: text("Display name", { value: user.display_name, optional: true }),
      email: text("E-mail address", { value: user.email, type: "email", optional: true }),
      administrator: checkbox("Administrator", user.administrator, "Can see and change everything"),
    },
    action: "Save",
    send: ({ name, displayName, email, administrator }) => edit.save({ name, display_name: displayName || null, email: email || null, administrator }),
  });
}

async function showLeftovers(user: User | undefined): Promise<void> {
  // Whoever sets their own password has just been logged out.
  if (!user || user.id === store.state.me?.user?.id) return;
  const leftovers = await api.get<Leftover[]>(`/v1/users/${user.id}/leftovers`);
  if (leftovers.length === 0) return;
  // The page behind it shows the change meanwhile.
  void showMessage(`What ${user.name} leaves behind`, ...leftovers.map(({ text }) => `${text}.`));
}

function setPassword(user: User, save: Save): Promise<User | undefined> {
  return openForm({
    title: `Set the password of ${user.name}`,
    text: ["All their logins, links, key pairs and tokens end for good."],
    fields: { password: password("New password", "new") },
    action: "Set password",
    send: (values) => save(values),
  });
}

function deleteUser(user: User): Promise<unknown> {
  return openForm({
    title: `Delete ${user.name}?`,
    text: ["This cannot be undone.", user.issuer && "Their next login creates the account again. Disable it to keep them out."],
    fields: { files: checkbox("Also delete their files", false, "Files in a case are always kept") },
    action: "Delete",
    danger: true,
    send: async ({ files }) => {
      await api.delete(`/v1/users/${user.id}?materials=${files}`);
      navigate("/manage/users");
    },
  });
}
