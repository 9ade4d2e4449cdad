// The steps that a new cluster needs. Each is ticked off from the cluster's own state, however it was done.

import type { Alerts, AuditEntry, IntakeRule, Team, User } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { api, store } from "../services.ts";
import { type Child, Chip } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { Section } from "../ui/sections.tsx";

type Step = [title: string, address: string, isDone: boolean];

export function FirstDay(): Child {
  const { value: steps } = useLive(loadSteps, []);
  const row = ([title, address, isDone]: Step): Child => (
    <li><Chip tone={isDone ? "good" : "warn"} text={isDone ? "Done" : "To do"} /> <a href={address} target={address.startsWith("/docs/") ? "_blank" : undefined}>{title}</a></li>
  );
  return steps?.some(([, , isDone]) => !isDone) && <Section title="The first day"><ol class="checklist">{steps.map(row)}</ol></Section>;
}

async function loadSteps(): Promise<Step[]> {
  const [alerts, teams, users] = await Promise.all([api.get<Alerts>("/v1/alerts"), serverPages<Team>(api, "/v1/teams")(), serverPages<User>(api, "/v1/users")()]);
  const [first, second] = users.items.filter(({ service }) => !service);
  const rules = await Promise.all(teams.items.map(({ id }) => api.get<IntakeRule>(`/v1/teams/${id}/intake`)));
  const accounts: Step[] = [
    ["Replace the first password", first?.id === store.state.me?.user?.id ? "/manage/account" : "/manage/users", first !== undefined && (await hasOwnPassword(first))],
    ["Create a team", "/manage/teams", teams.items.length > 0],
    ["Add users", "/manage/users", second !== undefined],
    ["Set up an intake rule", `/manage/teams/${teams.items[0]?.id ?? ""}`, rules.some((rule) => rule.from_members || rule.spaces.length > 0)],
  ];
  return [
    ...(store.state.me?.role === "everybody" ? [] : accounts),
    ["Name the recipients of alerts", "/docs/manual/reference/alerts.md#recipients", alerts.recipients > 0],
    ["Take a backup", "/manage/backup", alerts.backup_at !== undefined],
  ];
}

/** The setup prints the first account's password, so others may have seen it. */
async function hasOwnPassword({ id, issuer, disabled }: User): Promise<boolean> {
  if (id !== "u-1" || issuer || disabled) return true;
  const entries = await Promise.all(["change_password", "reset_password", "update_user"].map((act) => serverPages<AuditEntry>(api, `/v1/audit?object=${id}&action=${act}`)()));
  return entries.some(({ items }) => items.some(({ act, detail }) => `${act} ${detail}`.includes("password")));
}
