// Says what speaks against finishing a case.

import type { FoundCase, SentConsultation } from "../api/generated.ts";
import { plural } from "../format.ts";
import { api, openCase, store } from "../services.ts";
import { drafts } from "../ui/drafts.ts";
import { personName } from "./colleagues.ts";
import { NEEDS_A_CASE } from "./intake/filing.tsx";

/** Returns nothing if all is in order. */
export async function unfinishedWork(found: FoundCase): Promise<string[]> {
  const { progress, assignee } = found;
  // A coordinator of an earlier version has answered.
  if (!progress) return ["its slides cannot be checked"];
  const consultations = await api.get<SentConsultation[]>(`/v1/cases/${found.case.id}/consultations`);
  const counts: [count: number, noun: string, state: string][] = [
    [progress.unseen, "slide", "not seen"],
    [missingCount(found), "slide", "not arrived"],
    [progress.waiting, "slide", `waiting in “${NEEDS_A_CASE}”`],
    [progress.foreign, "slide", "naming another case"],
    [progress.open_questions, "question", "open"],
    [consultations.filter(({ answered }) => !answered).length, "consultation", "without an opinion"],
    [countUnsentNotes(found), "note", "typed but not sent"],
  ];
  const reasons = counts
    .filter(([count]) => count > 0)
    .map(([count, noun, state]) => `${plural(count, noun)} ${state}`);
  if (found.slide_count === 0) reasons.unshift("it has no slides");
  if (assignee && assignee.id !== store.state.me?.user?.id) reasons.push(`assigned to ${personName(assignee)}`);
  return reasons;
}

export function missingCount({ expected_slides: expected = 0, progress }: FoundCase): number {
  return Math.max(0, expected - (progress?.arrived ?? 0));
}

function countUnsentNotes(found: FoundCase): number {
  const slides = openCase.id === found.case.id ? openCase.slides.materials : found.slides;
  const ids = [found.case.id, ...slides.map(({ material }) => material.id)];
  return [...drafts()].filter(([name, text]) => text.trim() && ids.some((id) => name.includes(`/${id}/notes `))).length;
}
