// The user's own profile, password and logins.

import type { ChangePassword, PatchMe, Revoke, User } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { type Child, h } from "../dom.ts";
import { localTime } from "../format.ts";
import { openForm } from "../forms/form_dialog.ts";
import { password, text } from "../forms/dialog_fields.ts";
import type { Actions } from "../tables/action.ts";
import { type Context, properties, section } from "./layout.ts";
import { sessionsSection } from "./sessions.ts";
import { userProperties } from "./user_details.ts";

export function accountPart(context: Context): Child[] {
  const { user, name, role, space, expires_at: expires } = context.me;
  const isLocal = user !== undefined && !user.issuer && !user.service;
  const actions: Actions = [
    isLocal && ["Change display name", () => changeName(context, user)],
    isLocal && ["Change e-mail address", () => changeAddress(context, user)],
    isLocal && ["Change password", () => changePassword(context)],
  ];
  const facts = user ? userProperties(user) : properties({ Name: name, Role: role, Space: space, Expires: localTime(expires) });
  const hint = h("p", { class: "muted" }, "Revoke a token if somebody else may have seen it.");
  return [
    section("My account", actions, context.reload, facts),
    user && sessionsSection(context, user),
    section("Other tokens", [["Revoke a token", () => revokeToken(context)]], undefined, hint),
  ];
}

function changeName({ api }: Context, user: User): Promise<unknown> {
  return openForm({
    title: "Change display name",
    fields: { name: text("Display name", { value: user.display_name, optional: true }) },
    action: "Save",
    send: ({ name }) => api.patch("/v1/me", { display_name: name || null } satisfies PatchMe),
  });
}

function changeAddress({ api }: Context, user: User): Promise<unknown> {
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

function changePassword({ api, notify }: Context): Promise<unknown> {
  return openForm({
    title: "Change password",
    text: ["This logs you out in all other browsers."],
    fields: {
      old: password("Current password", "current"),
      next: password("New password", "new"),
      repeated: password("New password again", "new"),
    },
    action: "Change password",
    send: async ({ old, next, repeated }) => {
      if (next !== repeated) throw inputProblem("The password was not changed", "the new passwords differ", "Type both again.");
      await api.put("/v1/me/password", { old, new: next } satisfies ChangePassword);
      notify("Password changed.");
    },
  });
}

function revokeToken({ api, notify }: Context): Promise<unknown> {
  return openForm({
    title: "Revoke a token",
    text: ["Programs and links that use it stop working."],
    fields: { typed: text("Token", { hint: "The whole token, or a link that contains it" }) },
    action: "Revoke",
    danger: true,
    send: async ({ typed }) => {
      const token = /[?&]token=([^&#]+)/.exec(typed)?.[1] ?? typed.replace(/^Bearer\s+/i, "");
      await api.post("/v1/tokens/revoke", { token } satisfies Revoke);
      notify("Token revoked.");
    },
  });
}
