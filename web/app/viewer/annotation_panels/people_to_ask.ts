// Those who can be asked about a mark on a slide outside a case.

import type { Colleague, Note } from "../../api/generated.ts";
import { choicesAmong, personName } from "../../people/colleagues.ts";
import { api } from "../../services.ts";

/** Names by user id. Readers are left out, because they do not see notes. */
export async function writersOf(space: string): Promise<Record<string, string>> {
  return choicesAmong(await api.get<Colleague[]>(`/v1/me/colleagues?space=${encodeURIComponent(space)}`));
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
