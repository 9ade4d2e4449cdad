// Open invitations, of one team or of the whole cluster.

import type { CreatedInvitation, CreateInvitation, Invitation, Registration, Team, TeamRole } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { localTime } from "../format.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm, showMessage, showSecret } from "../ui/dialog.tsx";
import { amount, choice, DAY_S, fixed, text } from "../ui/dialog_fields.tsx";
import { notices } from "../ui/notices.tsx";
import { tableSection } from "./layout.tsx";
import { TEAM_ROLES } from "./user_and_team_lookup.ts";

export function invitationsSection(team?: Team): Child {
  const revoke = (id: string) =>
    confirm("Revoke the invitation?", "Its link stops working.", "Revoke", () => api.delete(`/v1/invitations/${id}`));
  return tableSection<Invitation>(
    {
      label: "Invitations",
      source: serverPages(api, team ? `/v1/invitations?team=${team.id}` : "/v1/invitations"),
      id: ({ id }) => id,
      columns: [
        ["For", ({ email }) => email ?? "Anyone with the link"],
        ["Invited as", ({ team_name: name, role }) => (name ? `${TEAM_ROLES[role]} of ${name}` : "User")],
        ["Expires", (invitation) => localTime(invitation.ends_at)],
      ],
      empty: "No open invitations.",
      actions: ({ id }) => [["Revoke", () => revoke(id)]],
    },
    [["Invite", () => invite(team)]],
  );
}

async function invite(team: Team | undefined): Promise<void> {
  const title = team ? `Invite to ${team.name}` : "Invite to create an account";
  const closed = (await api.get<Registration>("/v1/register")).mode === "closed";
  if (closed && !team) {
    return showMessage(title, 'Registration is closed. Use "New user", or set registration = "invitation" under [accounts] in cluster.toml.');
  }
  const created = await openForm({
    title,
    text: [closed && "Only people who already have an account can accept."],
    fields: {
      email: text("E-mail address", { type: "email", optional: true, hint: "Without one you get a link for one person" }),
      role: team ? choice("Role", TEAM_ROLES) : fixed<TeamRole>("member"),
      seconds: amount("Valid for (days)", DAY_S, 7, 90),
    },
    action: "Invite",
    send: ({ email, role, seconds }) => {
      const body: CreateInvitation = { expires_in_s: seconds, ...(email && { email }), ...(team && { team: team.id, role }) };
      return api.post<CreatedInvitation>("/v1/invitations", body);
    },
  });
  if (created?.url) await showSecret("Invitation link", created.url);
  else if (created) notices.show(`Invitation sent to ${created.invitation.email}.`);
}
