// The logins of a person, or the tokens of a service account.

import type { CreateAccessToken, CreatedAccessToken, Session, User } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { localTime } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm, showSecret } from "../ui/dialog.tsx";
import { amount, DAY_S, text } from "../ui/dialog_fields.tsx";
import { tableSection } from "../ui/sections.tsx";

export function sessionsSection(user: User): Child {
  const path = `/v1/users/${user.id}/sessions`;
  const verb = user.service ? "Revoke" : "End";
  const effect = user.service ? "Programs that use this token stop working." : "The browser or program that uses it is logged out.";
  const end = ({ id, label = "this login" }: Session) => confirm(`${verb} ${label}?`, effect, verb, () => api.delete(`${path}/${id}`));
  return tableSection<Session>(
    {
      label: user.service ? "Tokens" : "Logins",
      source: serverPages(api, path),
      id: ({ id }) => id,
      columns: [
        [user.service ? "Purpose" : "ID", ({ label, id }) => label ?? id],
        ["Created", (session) => localTime(session.created_at)],
        ["Expires", (session) => localTime(session.ends_at)],
      ],
      empty: user.service ? "No tokens." : "Not logged in anywhere.",
      actions: (session) => [[verb, () => end(session)]],
    },
    [user.service && isAdministrator() && !user.disabled && ["New token", () => createToken(user)]],
  );
}

async function createToken(user: User): Promise<void> {
  const created = await openForm({
    title: `New token for ${user.name}`,
    fields: { label: text("Purpose"), expires_in_s: amount("Valid for (days)", DAY_S, 365, 3_650) },
    action: "Create",
    send: (values) => api.post<CreatedAccessToken>(`/v1/users/${user.id}/tokens`, values satisfies CreateAccessToken),
  });
  if (created) await showSecret("Access token", created.access_token);
}
