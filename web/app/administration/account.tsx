// The user's own profile, password and logins.

import type { ChangePassword, Me, PatchMe, Revoke, User } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { localTime } from "../format.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { password, text } from "../ui/dialog_fields.tsx";
import { notices } from "../ui/notices.tsx";
import { properties, Section } from "../ui/sections.tsx";
import { sessionsSection } from "./sessions.tsx";
import { userProperties } from "./user_details.tsx";

export function AccountPart({ me }: { me: Me }): Child {
  const { user, name, role, space, expires_at: expires } = me;
  const isLocal = user !== undefined && !user.issuer && !user.service;
  const actions: Actions = [
    isLocal && ["Change display name", () => changeName(user)],
    isLocal && ["Change e-mail address", () => changeAddress(user)],
    isLocal && ["Change password", () => changePassword()],
  ];
  const facts = user ? userProperties(user) : properties({ Name: name, Role: role, Space: space, Expires: localTime(expires) });
  return [
    <Section title="My account" buttons={actions}>{facts}</Section>,
    user && sessionsSection(user),
    <Section title="Other tokens" buttons={[["Revoke a token", revokeToken]]}><p class="muted">Revoke a token if somebody else may have seen it.</p></Section>,
  ];
}

function changeName(user: User): Promise<unknown> {
  return openForm({
    title: "Change display name",
    fields: { name: text("Display name", { value: user.display_name, optional: true }) },
    action: "Save",
    send: ({ name }) => api.patch("/v1/me", { display_name: name || null } satisfies PatchMe),
  });
}

function changeAddress(user: User): Promise<unknown> {
  return openForm({
    title: "Change e-mail address",
    text: ["Links to reset your password are sent to this address."],
    fields: {
      email: text("E-mail address", { value: user.email, type: "email", optional: true }),
      current: password("Current password", "current"),
    },
    action: "Save",
    send: ({ email, current }) => api.patch("/v1/me", { email: email || null, password: current } satisfies PatchMe),
  });
}

function changePassword(): Promise<unknown> {
  return openForm({
    title: "Change password",
    text: ["This logs you out in all other browsers.", "Your links and key pairs go on, also any that a thief has made. You can end them under Manage, Grants."],
    fields: {
      old: password("Current password", "current"),
      next: password("New password", "new"),
      repeated: password("New password again", "new"),
    },
    action: "Change password",
    send: async ({ old, next, repeated }) => {
      if (next !== repeated) throw inputProblem("The password was not changed", "the new passwords differ", "Type both again.");
      await api.put("/v1/me/password", { old, new: next } satisfies ChangePassword);
      notices.show("Password changed.");
    },
  });
}

function revokeToken(): Promise<unknown> {
  return openForm({
    title: "Revoke a token",
    text: ["Programs and links that use it stop working."],
    fields: { typed: text("Token", { hint: "The whole token, or a link that contains it" }) },
    action: "Revoke",
    danger: true,
    send: async ({ typed }) => {
      const token = /[?&]token=([^&#]+)/.exec(typed)?.[1] ?? typed.replace(/^Bearer\s+/i, "");
      await api.post("/v1/tokens/revoke", { token } satisfies Revoke);
      notices.show("Token revoked.");
    },
  });
}
