// Finds users and teams by name or id.

import type { FoundUser, TeamRole } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { inputProblem, Problem } from "../api/problem.ts";
import type { Page } from "../api/types.ts";
import { personName } from "../cases/colleagues.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, store } from "../services.ts";
import { type Input, text } from "../ui/dialog_fields.tsx";

export const TEAM_ROLES: Record<TeamRole, string> = { member: "Member", administrator: "Team administrator" };

const USER_ID = /^u-\d+$/;
const TEAM_ID = /^t-\d+$/;

async function findPeople(typed: string): Promise<FoundUser[]> {
  return (await api.get<Page<FoundUser>>(`/v1/people?q=${encodeURIComponent(typed)}`)).items;
}

/** A field for a login name, with suggestions for those who may search for people. */
export function personInput(title: string, value?: string): Input<string> {
  const maySearch = isAdministrator() || store.state.me?.teams?.some(({ role }) => role === "administrator");
  if (!maySearch) return text(title, { value, hint: "Their ID, such as u-7. They find it under Manage, My account" });
  return text(title, {
    value,
    hint: "Their login name or ID",
    suggest: async (typed) => (await findPeople(typed)).map((user) => [user.name, user.display_name ?? ""]),
  });
}

export async function userId(typed: string): Promise<string> {
  if (USER_ID.test(typed)) return typed;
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
    try {
      names.set(id, personName(await api.get(`/v1/${USER_ID.test(id) ? "users" : "teams"}/${id}`)));
    } catch (thrown) {
      if (!(thrown instanceof Problem) || thrown.retryable) throw thrown;
    }
  };
  await Promise.all([...new Set(ids)].filter((id) => USER_ID.test(id) || TEAM_ID.test(id)).map(find));
  return names;
}
