// Those who can be asked about a mark on a slide outside a case.

import { namesOf } from "../../administration/user_and_team_lookup.ts";
import type { Note, Space } from "../../api/generated.ts";
import { ifAbsent } from "../../api/problem.ts";
import { colleagueChoices, personName } from "../../cases/colleagues.ts";
import { api } from "../../services.ts";

/** Names by user id. Only a space's managers learn its members, so this is empty for the others. */
export async function writersOf(space: string): Promise<Record<string, string>> {
  const found = await api.get<Space>(`/v1/spaces/${encodeURIComponent(space)}`).catch(ifAbsent);
  const people: Record<string, string> = {};
  const users: string[] = [];
  for (const [member, role] of Object.entries(found?.members ?? {})) {
    // Readers do not see notes.
    if (role !== "writer" && role !== "manager") continue;
    const [kind, id = ""] = member.split(":");
    if (kind === "team") Object.assign(people, colleagueChoices(id));
    else users.push(id);
  }
  return { ...Object.fromEntries(await namesOf(users)), ...people };
}

/** Names by user id of those who have written these notes, or were asked in them. */
export function peopleIn(notes: Note[]): Record<string, string> {
  const people: Record<string, string> = {};
  for (const { by, signature, to } of notes) {
    if (by.startsWith("u-")) people[by] = signature;
    if (to) people[to.id] = personName(to);
  }
  return people;
}
