// The dialogs that delete files or a case. Each makes one deletion, and offers to undo it.

import type { DeletedMaterial, DeleteMaterials, FoundCase, ResultCounts } from "../api/generated.ts";
import { inputProblem, Problem, problemText } from "../api/problem.ts";
import { deletionInSource } from "../api/sources.ts";
import type { Material } from "../api/types.ts";
import { plural, subject } from "../format.ts";
import { api, navigate } from "../services.ts";
import { openForm, showMessage } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { notices, offerUndo } from "../ui/notices.tsx";
import { pathOf, showChanges, type Undoable, undo } from "./restore.ts";
import { fateText, trashRule } from "./rule.tsx";

/** The server's limit. */
const FILES_PER_REQUEST = 1_000;

interface Outcome {
  /** Undefined if nothing went to the trash. */
  deletion: string | undefined;
  trashed: Material[];
  gone: Material[];
  refused: Map<Material, unknown>;
}

/** Asks first. Resolves to whether any file was deleted. */
export async function deleteFiles(files: Material[]): Promise<boolean> {
  const rule = await trashRule();
  const final = await finalAmong(files);
  const finalCount = [...final.values()].reduce((sum, number) => sum + number, 0);
  const isAllFinal = finalCount === files.length;
  const warnings = [...final].map(([why, number]) => {
    const share = number === files.length ? "" : ` for ${plural(number, "file")}`;
    return `This is final${share}, because ${why}.`;
  });
  const outcome = await openForm({
    title: `Delete ${subject(files)}${isAllFinal ? " for good" : ""}?`,
    text: [
      ...warnings,
      !isAllFinal && fateText(finalCount > 0 ? "Other files" : "Deleted files", rule),
      (await describeResults(files)) || undefined,
      deletionInSource(files) || undefined,
    ],
    action: isAllFinal ? "Delete for good" : "Delete",
    danger: finalCount > 0,
    send: () => send(files, rule.keepS > 0),
  });
  if (!outcome) return false;
  await report(outcome);
  return outcome.refused.size < files.length;
}

/** Counts the files that the trash will not take, by the reason. */
async function finalAmong(files: Material[]): Promise<Map<string, number>> {
  const reasons = new Map<string | undefined, string | undefined>();
  const counts = new Map<string, number>();
  for (const { space, state } of files) {
    if (!reasons.has(space)) reasons.set(space, (await trashRule(space)).whyFinal);
    const why = state === "receiving" ? "the trash takes no unfinished upload" : reasons.get(space);
    if (why) counts.set(why, (counts.get(why) ?? 0) + 1);
  }
  return counts;
}

/** Empty if there is one file, and it has no results. */
async function describeResults([first, ...others]: Material[]): Promise<string> {
  if (!first || others.length > 0) return "Their results go with them, unless they are published or held.";
  const { removed, kept } = await api.get<ResultCounts>(`/v1/materials/${first.id}/results`);
  const sentences = [
    removed > 0 && `${plural(removed, "result")} will go with it.`,
    kept > 0 && `${plural(kept, "published or held result")} will stay.`,
  ];
  return sentences.filter(Boolean).join(" ");
}

/** One refusal does not stop the others. That of a single file is thrown, so that its dialog shows it. */
async function send(files: Material[], isKept: boolean): Promise<Outcome> {
  const outcome: Outcome = { deletion: undefined, trashed: [], gone: [], refused: new Map() };
  for (let start = 0; start < files.length; start += FILES_PER_REQUEST) {
    const portion = files.slice(start, start + FILES_PER_REQUEST);
    const body: DeleteMaterials = { materials: portion.map(({ id }) => id) };
    const way = outcome.deletion ? `with=${outcome.deletion}` : "apart=true";
    let answers: DeletedMaterial[];
    try {
      answers = await api.post(`/v1/deletions?${way}`, body);
    } catch (thrown) {
      if (start === 0) throw thrown;
      // The earlier portions still need their Undo.
      for (const file of portion) outcome.refused.set(file, thrown);
      continue;
    }
    for (const [at, file] of portion.entries()) {
      const { problem, deletion } = answers[at] ?? {};
      if (problem) {
        const { status, code, title, detail, way_out: remedy } = problem;
        outcome.refused.set(file, new Problem(status, code, title, detail, remedy));
      } else if (deletion && isKept) {
        outcome.deletion ??= deletion;
        outcome.trashed.push(file);
      } else {
        outcome.gone.push(file);
      }
    }
  }
  const [refusal] = outcome.refused.values();
  if (refusal && files.length === 1) throw refusal;
  return outcome;
}

async function report({ deletion, trashed, gone, refused }: Outcome): Promise<void> {
  const sentence = (files: Material[], what: string): string | false =>
    files.length > 0 && `${subject(files)} ${files.length === 1 ? "was" : "were"} ${what}.`;
  const message = [sentence(trashed, "moved to the trash"), sentence(gone, "deleted for good")].filter(Boolean);
  showChanges();
  if (message.length > 0) announce(message.join(" "), deletion === undefined ? undefined : { id: deletion });
  if (refused.size === 0) return;
  const reasons = [...refused].map(([file, thrown]) => `${pathOf(file)}: ${problemText(thrown)}`);
  await showMessage(`Not deleted: ${plural(refused.size, "file")}`, ...reasons);
}

function announce(message: string, deletion: Undoable | undefined): void {
  // After the dialog has returned the focus.
  setTimeout(() => (deletion ? offerUndo(message, deletion.id, () => undo(deletion)) : notices.show(message)));
}

export async function deleteCase({ case: { id, name }, slide_count: slides }: FoundCase): Promise<void> {
  const rule = await trashRule();
  await openForm({
    title: `Delete ${name}?`,
    text: [
      `This deletes its ${plural(slides, "slide")}, its other files and its notes.`,
      rule.whyFinal ? `This is final, because ${rule.whyFinal}.` : fateText("Deleted cases", rule),
    ],
    fields: { typed: text("Type the case number") },
    action: "Delete",
    danger: true,
    send: async ({ typed }) => {
      if (typed !== name.trim())
        throw inputProblem("Nothing was deleted", "the number does not match", `Type ${name}.`);
      const deletion = await api.delete(`/v1/cases/${id}`);
      navigate("/");
      if (deletion && !rule.whyFinal) announce(`The case ${name} was moved to the trash.`, { id: deletion, case: id });
      else announce(`The case ${name} was deleted for good.`, undefined);
    },
  });
}
