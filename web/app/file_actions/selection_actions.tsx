// Moves, renames and deletes any number of files, with undo.

import { changeCurrent, Edit, type Write } from "../api/edits.ts";
import type { FoundMaterial, MoveMaterial } from "../api/generated.ts";
import { inputProblem, problemText } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { caseInput } from "./case_input.tsx";
import { confirmCase } from "../intake/filing.tsx";
import { plural } from "../format.ts";
import { startAnalysis } from "../runs/form/analysis_dialog.tsx";
import { api, searches } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import { type Child, Facts } from "../ui/controls.tsx";
import { openForm, showMessage } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { notices, offerUndo } from "../ui/notices.tsx";
import { namesByPattern } from "./name_pattern.ts";
import { inNaturalOrder } from "../files/slide_names.ts";
import { correctPixelSize } from "../files/pixel_size.ts";

export function selectionActions(selected: (FoundMaterial & { stain: string })[]): Actions {
  const files = selected.map(({ material }) => material);
  return [["Analyse", () => startAnalysis({ inputs: files.map(({ id }) => id) })], ["Move to a case", () => moveFiles(files)], ["Rename by pattern", () => renameByPattern(selected)], ["Correct pixel size", () => correctPixelSize(files.map(({ id }) => id))], ["Delete", () => deleteFiles(files)]];
}

type Change<T = Material> = (file: T) => Promise<unknown>;

export function subject(files: { name: string }[]): string {
  return (files.length === 1 && files[0]?.name) || plural(files.length, "file");
}

/** One refusal does not stop the others. Throws if nothing was changed. */
export async function changeEach<T extends Pick<Material, "id" | "name">>(files: T[], outcome: string, change: Change<T>, undo?: Change<T>): Promise<void> {
  const [done, failures] = [[] as T[], new Map<T, unknown>()];
  for (const [at, file] of files.entries()) {
    if (at > 0) notices.show(`${at} of ${files.length} done …`, "plain", "progress");
    await change(file).then(() => done.push(file), (thrown: unknown) => failures.set(file, thrown));
  }
  notices.hide("progress");
  searches.refresh("now");
  if (!done[0]) throw [...failures.values()][0];
  const message = `${subject(done)} ${done.length === 1 ? "was" : "were"} ${outcome}.`;
  const { id } = done[0];
  // After the dialog has returned the focus.
  setTimeout(() => (undo ? offerUndo(message, id, () => changeEach(done, "restored", undo)) : notices.show(message, "plain", id)));
  if (failures.size > 0) await showMessage(`Not changed: ${plural(failures.size, "file")}`, ...[...failures].map(([{ name }, thrown]) => `${name}: ${problemText(thrown)}`));
}

type Move = (file: Material) => Write;

export function moveIfStillIn(id: string, seenCase: string | undefined, move: Write): Promise<Material> {
  return changeCurrent<Material>(api, `/v1/materials/${id}`, (now) => {
    if (now.case !== seenCase) throw inputProblem("Not moved", "somebody has moved it meanwhile", "Look where it is now.");
    return move;
  });
}

/** Like `changeEach`, for a move between cases. Neither it nor its Undo overrules where a colleague has put a file since. */
export function moveEach(files: Material[], outcome: string, move: Move, moveBack?: Move): Promise<void> {
  const places = new Map(files.map((file) => [file.id, file.case]));
  const unlessMoved = (write: Move): Change => async (file) => {
    await moveIfStillIn(file.id, places.get(file.id), write(file));
    places.set(file.id, await api.get<Material>(`/v1/materials/${file.id}`).then((moved) => moved.case, () => "unknown"));
  };
  return changeEach(files, outcome, unlessMoved(move), moveBack && unlessMoved(moveBack));
}

export function moveToCase(id: string, caseId: string | undefined): Write {
  return { method: "PUT", path: `/v1/materials/${id}/case`, body: { case: caseId ?? null } satisfies MoveMaterial };
}

export async function moveFiles(files: Material[]): Promise<void> {
  const space = files.find((file) => file.space !== undefined)?.space;
  const undo: Move | undefined = space === undefined ? (file) => moveToCase(file.id, file.case) : undefined;
  await openForm({
    title: `Move ${subject(files)}`,
    text: ["The team of the case will see each file with its annotations, questions and results.", space && `Files leave the space ${space}. This cannot be undone.`],
    fields: { target: caseInput(files.some((file) => file.case)) },
    action: "Move",
    send: async ({ target }) => {
      if (target && !(await confirmCase(target.id, "materials", files.map(({ id }) => id)))) return;
      await moveEach(files, target ? `moved to ${target.name}` : "moved out of the case", ({ id }) => moveToCase(id, target?.id), undo);
    },
  });
}

export function nameEdit(id: string, shown: string): Edit<Material, { name: string }> {
  return new Edit(api, `/v1/materials/${id}`, { name: shown }, ({ name }: Material) => ({ name }));
}

function renameFiles(files: Material[], newNames: string[]): Promise<void> {
  const newName = (file: Material): string => newNames[files.indexOf(file)] ?? file.name;
  return changeEach(files, "renamed", (file) => nameEdit(file.id, file.name).save({ name: newName(file) }), (file) => nameEdit(file.id, newName(file)).save({ name: file.name }));
}

function renameByPattern(selected: (FoundMaterial & { stain: string })[]): Promise<unknown> {
  const sorted = inNaturalOrder(selected);
  const files = sorted.map(({ material }) => material);
  const pattern = text("Pattern", { value: "{name}", hint: "May contain {name}, {case}, {stain} and the number {n}. The extension is kept" });
  const [find, replacement] = [text("Replace", { optional: true }), text("With", { optional: true })];
  const read = (): string[] => {
    const all = namesByPattern(sorted, pattern.read(), find.read(), replacement.read());
    if (new Set(all).size < new Set(files.map(({ name }) => name)).size) throw inputProblem("Pattern", "several files would get one name", "Add {n}.");
    return all;
  };
  function NewNames(): Child {
    try {
      return <Facts kind="properties" of={read().map((name, at): [string, string] => [files[at]?.name ?? "", name])} />;
    } catch (thrown) {
      return <p class="muted">{problemText(thrown)}</p>;
    }
  }
  const fields = { pattern, find, replacement, newNames: { element: <NewNames />, read } };
  return openForm({ title: `Rename ${subject(files)}`, fields, action: "Rename", send: ({ newNames }) => renameFiles(files, newNames) });
}

/** Asks first. Resolves to whether any file was deleted. */
export async function deleteFiles(files: Material[]): Promise<boolean> {
  return (await import("../trash/delete.tsx")).deleteFiles(files);
}
