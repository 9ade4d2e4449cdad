// Finds users and teams by name or id.

import type { FoundUser, TeamRole } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { inputProblem, Problem } from "../api/problem.ts";
import type { Page } from "../api/types.ts";
import { colleagueChoices, colleagueId, colleagueLogins, personName } from "../cases/colleagues.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, store } from "../services.ts";
import { type Input, text } from "../ui/dialog_fields.tsx";

export const TEAM_ROLES: Record<TeamRole, string> = { member: "Member", administrator: "Team administrator" };

const USER_ID = /^u-\d+$/;
const TEAM_ID = /^t-\d+$/;

/** The names that searches have returned, by id. Only administrators may ask for the name behind an id. */
const foundNames = new Map<string, string>();

async function findPeople(typed: string): Promise<FoundUser[]> {
  const { items } = await api.get<Page<FoundUser>>(`/v1/people?q=${encodeURIComponent(typed)}`);
  for (const user of items) foundNames.set(user.id, personName(user));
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

/** Maps the ids of users and teams to names. Other ids, and those that are deleted or hidden, are left out. */
export async function namesOf(ids: readonly string[]): Promise<Map<string, string>> {
  const names = new Map<string, string>();
  const find = async (id: string): Promise<void> => {
    if (USER_ID.test(id) && !isAdministrator()) {
      const known = knownName(id);
      if (known !== undefined) names.set(id, known);
      return;
    }
    try {
      names.set(id, personName(await api.get(`/v1/${USER_ID.test(id) ? "users" : "teams"}/${id}`)));
    } catch (thrown) {
      if (!(thrown instanceof Problem) || thrown.retryable) throw thrown;
    }
  };
  await Promise.all([...new Set(ids)].filter((id) => USER_ID.test(id) || TEAM_ID.test(id)).map(find));
  return names;
}

function knownName(id: string): string | undefined {
  const own = store.state.me?.user;
  if (own?.id === id) return personName(own);
  return colleagueChoices()[id] ?? foundNames.get(id);
}
