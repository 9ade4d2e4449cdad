// Open invitations, of one team or of the whole cluster.

import type { CreatedInvitation, CreateInvitation, Invitation, Registration, Team, TeamRole } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { localTime } from "../format.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm, showSecret } from "../ui/dialog.tsx";
import { amount, choice, DAY_S, fixed, text } from "../ui/dialog_fields.tsx";
import { useLoad } from "../ui/hooks.ts";
import { notices } from "../ui/notices.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import { TEAM_ROLES } from "../people/user_and_team_lookup.ts";
import { tableSection } from "../ui/sections.tsx";

export function Invitations({ team }: { team?: Team }): Child {
  const mode = useLoad(() => api.get<Registration>("/v1/register"), []).value?.mode;
  const closed = mode === "closed";
  // An invitation without a team can only create an account.
  const isUseless = closed && !team;
  const howToOpen = <p class="muted">People cannot create their own accounts here, so use “New user”. <ManualLink page="logins.md#registration">How to allow invitations</ManualLink></p>;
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
    [mode !== undefined && !isUseless && ["Invite", () => invite(team, closed)]],
    isUseless && howToOpen,
  );
}

async function invite(team: Team | undefined, closed: boolean): Promise<void> {
  const title = team ? `Invite to ${team.name}` : "Invite to create an account";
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
