// Says what speaks against finishing a case.

import type { FoundCase, NoteNotice, SentConsultation } from "../api/generated.ts";
import { NEEDS_A_CASE } from "../api/search.ts";
import { plural } from "../format.ts";
import { personName } from "../people/colleagues.ts";
import { api, openCase, store } from "../services.ts";
import { drafts } from "../ui/drafts.ts";
import { isFromGuest } from "./notes.tsx";
import { hasShownDamage } from "./seen_slides.ts";
import { type TraySlide, trayOf } from "./tray/tray_slides.ts";

/** Returns nothing if all is in order. */
export async function unfinishedWork(found: FoundCase): Promise<string[]> {
  const { progress, assignee } = found;
  // Coordinators always send it, but the API's description does not require it.
  if (!progress) return ["its slides cannot be checked"];
  const consultations = await api.get<SentConsultation[]>(`/v1/cases/${found.case.id}/consultations`);
  const tray = trayOf(found, openCase.id === found.case.id ? openCase.slides.page : undefined);
  const ids = [found.case.id, ...tray.map(({ material }) => material.id)];
  const inbox = await api.get<NoteNotice[]>("/v1/me/notices");
  const counts: [count: number, noun: string, state: string][] = [
    [progress.unseen, "slide", "not seen"],
    [missingCount(found), "slide", "not arrived"],
    [progress.waiting, "slide", `waiting in “${NEEDS_A_CASE}”`],
    [progress.foreign, "slide", "naming another case"],
    [tray.filter(isDamaged).length, "slide", "with damaged parts"],
    [progress.open_questions, "question", "open"],
    [consultations.filter(({ answered }) => !answered).length, "consultation", "without an opinion"],
    [
      inbox.filter(({ on, note }) => ids.includes(on) && isFromGuest(note)).length,
      "note",
      "of a guest waiting for you",
    ],
    [countUnsentNotes(ids), "note", "typed but not sent"],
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

function isDamaged({ material, intake, isRescanned }: TraySlide): boolean {
  if (isRescanned) return false;
  if (material.content?.kind === "unreadable") return true;
  return hasShownDamage(material.id) || intake?.scan?.defects.some(({ kind }) => kind === "unreadable_tiles") === true;
}

function countUnsentNotes(ids: string[]): number {
  return [...drafts()].filter(([name, text]) => text.trim() && ids.some((id) => name.includes(`/${id}/notes `))).length;
}
