// The logins of a person, or the tokens of a service account.

import type { CreateAccessToken, CreatedAccessToken, Session, User } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { localTime } from "../format.ts";
import { confirm, openForm, showSecret } from "../forms/form_dialog.ts";
import { DAY_S, amount, text } from "../forms/dialog_fields.ts";
import { type Context, tableSection } from "./layout.ts";

export function sessionsSection(context: Context, user: User): HTMLElement {
  const { api, me } = context;
  const path = `/v1/users/${user.id}/sessions`;
  const verb = user.service ? "Revoke" : "End";
  const effect = user.service ? "Programs that use this token stop working." : "The browser or program that uses it is logged out.";
  const end = ({ id, label = "this login" }: Session) => confirm(`${verb} ${label}?`, effect, verb, () => api.delete(`${path}/${id}`));
  return tableSection<Session>(
    {
      label: user.service ? "Tokens" : "Logins",
      source: serverPages(api, path),
      key: ({ id }) => id,
      columns: [
        [user.service ? "Purpose" : "ID", ({ label, id }) => label ?? id],
        ["Created", (session) => localTime(session.created_at)],
        ["Expires", (session) => localTime(session.ends_at)],
      ],
      empty: user.service ? "No tokens." : "Not logged in anywhere.",
      actions: (session) => [[verb, () => end(session)]],
    },
    [user.service && me.administrator && !user.disabled && ["New token", () => createToken(context, user)]],
  );
}

async function createToken({ api }: Context, user: User): Promise<void> {
  const created = await openForm({
    title: `New token for ${user.name}`,
    fields: { label: text("Purpose"), expires_in_s: amount("Valid for (days)", DAY_S, 365, 3_650) },
    action: "Create",
    send: (values) => api.post<CreatedAccessToken>(`/v1/users/${user.id}/tokens`, values satisfies CreateAccessToken),
  });
  if (created) await showSecret("Access token", created.access_token);
}
