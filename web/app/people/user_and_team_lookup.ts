// Finds users by name or id, and lets people choose a team.

import type { FoundUser, Team, TeamRole } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { inputProblem } from "../api/problem.ts";
import type { Page } from "../api/types.ts";
import { colleagueId, colleagueLogins } from "./colleagues.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, store } from "../services.ts";
import { choice, type Input, text } from "../ui/dialog_fields.tsx";

export const TEAM_ROLES: Record<TeamRole, string> = { member: "Member", administrator: "Team administrator" };

const USER_ID = /^u-\d+$/;

async function findPeople(typed: string): Promise<FoundUser[]> {
  const { items } = await api.get<Page<FoundUser>>(`/v1/people?q=${encodeURIComponent(typed)}`);
  return items;
}

function maySearch(): boolean {
  if (isAdministrator()) return true;
  return (store.state.me?.teams ?? []).some(({ role }) => role === "administrator");
}

/** A field for a login name, with suggestions. Those who may not search for people get their colleagues. */
export function personInput(title: string, value?: string): Input<string> {
  if (!maySearch()) {
    const hint = "A colleague's login name. People outside your teams find their ID under Manage, My account";
    return text(title, { value, hint, suggest: async () => colleagueLogins() });
  }
  return text(title, {
    value,
    hint: "Their login name or ID",
    suggest: async (typed) => (await findPeople(typed)).map((user) => [user.name, user.display_name ?? ""]),
  });
}

/** Of several teams none is chosen beforehand, because the choice decides who reads. Namesakes get their ID too. */
export function teamInput(teams: Team[]): Input<string> {
  const labels: Record<string, string> = {};
  if (teams.length > 1) labels[""] = "Choose a team";
  for (const { id, name } of teams) {
    const hasNamesake = teams.some((other) => other.id !== id && other.name.toLowerCase() === name.toLowerCase());
    labels[id] = hasNamesake ? `${name} (${id})` : name;
  }
  const input = choice("Team", labels);
  const read = (): string => {
    const team = input.read();
    if (team === "") throw inputProblem("Team", "no team is chosen", "Choose one. All its members get access.");
    return team;
  };
  return { ...input, read };
}

/** Adding somebody again must not change their role. */
export function alreadyMember(name: string, role: string): Error {
  return inputProblem("Nothing was changed", `${name} is a member already (${role})`, "To give another role, use Change role in their row.");
}

export async function userId(typed: string): Promise<string> {
  if (USER_ID.test(typed)) return typed;
  if (!maySearch()) {
    const id = colleagueId(typed);
    if (id === undefined) throw inputProblem("User not found", `nobody in your teams has the login name "${typed}"`, "Check the spelling, or enter their ID.");
    return id;
  }
  // The search for people leaves out service accounts.
  const users = isAdministrator() ? await fetchAll<FoundUser>(api, "/v1/users") : await findPeople(typed);
  const found = users.find(({ name }) => name === typed) ?? users.find(({ name }) => name.toLowerCase() === typed.toLowerCase());
  if (!found) throw inputProblem("User not found", `nobody has the login name "${typed}"`, "Check the spelling, or enter their ID.");
  return found.id;
}
