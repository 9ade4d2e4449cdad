// The people in the user's teams, and the names by which they are shown.

import { signal } from "@preact/signals";
import type { Colleague } from "../api/generated.ts";
import { poll } from "../live/poll.ts";
import { api, store } from "../services.ts";

const EVERY_MS = 60_000;
const colleagues = signal<Colleague[]>([]);

const polling = poll(refreshColleagues, () => EVERY_MS);
store.watch(["me", "route"], ({ route }) => (route.material === undefined || colleagues.value.length === 0) && polling.now());

export async function refreshColleagues(): Promise<void> {
  if (store.state.me) colleagues.value = await api.get<Colleague[]>("/v1/me/colleagues").catch(() => colleagues.value);
}

export function personName({ name, display_name: shown }: { name: string; display_name?: string }): string {
  return shown ?? name;
}

export function nameOfLogin(login = ""): string {
  return colleagues.value.find(({ name }) => name === login)?.display_name ?? login;
}

export function colleagueId(login: string): string | undefined {
  return colleagues.value.find(({ name }) => name.toLowerCase() === login.toLowerCase())?.id;
}

/** The login name and display name of each colleague. */
export function colleagueLogins(): [string, string][] {
  return colleagues.value.map((user) => [user.name, user.display_name ?? ""]);
}

/** Of one team or of all. */
export function colleagueChoices(team?: string): Record<string, string> {
  return choicesAmong(colleagues.value.filter(({ teams }) => team === undefined || teams.includes(team)));
}

/** Names by user id. Namesakes get their login too. */
export function choicesAmong(users: Colleague[]): Record<string, string> {
  const people = users.toSorted((a, b) => personName(a).localeCompare(personName(b)));
  const shown = people.map(personName);
  return Object.fromEntries(people.map((user, at) => [user.id, personName(user) + ([shown[at - 1], shown[at + 1]].includes(shown[at]) ? ` (${user.name})` : "")]));
}
