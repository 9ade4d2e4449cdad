// Takes a deletion or a file out of the trash, back to its place or for good, and says what has become of it.

import type { Case, Deletion, DeletionStep, RestoreMaterials } from "../api/generated.ts";
import { ifAbsent } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { plural } from "../format.ts";
import { api, searches } from "../services.ts";
import { showMessage } from "../ui/dialog.tsx";
import { reloadAll } from "../ui/hooks.ts";
import { notices } from "../ui/notices.tsx";
import { caseName, namesHidden } from "../ui/privacy.ts";

export type Undoable = Pick<Deletion, "id" | "case">;

/** Tells files of one name apart. */
export function pathOf({ space, key, name }: Material): string {
  return space === undefined ? name : `${space}/${key ?? name}`;
}

/** A notice's Undo is no `ActionButton`, so nothing else would load the lists of a space again. */
export function showChanges(): void {
  searches.refresh("now");
  void reloadAll();
}

async function inSteps(id: string, action: "undo" | "purge", outcome: string): Promise<DeletionStep> {
  const total: DeletionStep = { done: 0, refused: [], remarks: [] };
  let query = "";
  try {
    do {
      const step = await api.post<DeletionStep>(`/v1/deletions/${id}/${action}${query}`);
      total.done += step.done;
      total.refused.push(...step.refused);
      total.remarks.push(...step.remarks);
      query = step.next_cursor ? `?cursor=${encodeURIComponent(step.next_cursor)}` : "";
      if (query) notices.show(`${plural(total.done, "file")} ${outcome} …`, "plain", id);
    } while (query);
  } finally {
    showChanges();
  }
  return total;
}

async function showRemarks({ refused, remarks }: DeletionStep): Promise<void> {
  if (refused.length + remarks.length === 0) return;
  const title = refused.length > 0 ? `Still in the trash: ${plural(refused.length, "file")}` : "Please note";
  if (namesHidden.value) return showMessage(title, "Not all is as it was. The details have names, which are hidden.");
  await showMessage(title, ...refused, ...remarks);
}

export async function undo({ id, case: caseId }: Undoable): Promise<void> {
  const total = await inSteps(id, "undo", "restored");
  // It has another name if its number was taken. Its files are not counted, because some may not have left yet.
  const restored = caseId && (await api.get<Case>(`/v1/cases/${caseId}`).catch(ifAbsent));
  const what = restored ? `The case ${caseName(restored)} was` : plural(total.done, "file");
  notices.show(`${what} restored.`, "plain", id);
  await showRemarks(total);
}

export async function purge({ id, case: caseId }: Undoable): Promise<void> {
  const total = await inSteps(id, "purge", "deleted for good");
  const what = caseId && total.refused.length === 0 ? "The case was" : plural(total.done, "file");
  notices.show(`${what} deleted for good.`, "plain", id);
  await showRemarks(total);
}

export async function restoreFile(file: Material): Promise<void> {
  const body: RestoreMaterials = { materials: [file.id] };
  const step = await api.post<DeletionStep>("/v1/deletions/undo", body);
  showChanges();
  if (step.refused.length === 0) notices.show(`${pathOf(file)} was restored.`);
  await showRemarks(step);
}
