// Moves, renames and deletes any number of files, with undo.

import type { FoundMaterial } from "../api/generated.ts";
import { inputProblem, problemText } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { changeEach, type Move, moveEach, moveToCase, nameEdit } from "../files/changes.ts";
import { caseInput } from "./case_input.tsx";
import { confirmCase } from "../intake/filing.tsx";
import { subject } from "../format.ts";
import { startAnalysis } from "../runs/form/analysis_dialog.tsx";
import type { Actions } from "../ui/actions.tsx";
import { type Child, Facts } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { namesByPattern } from "./name_pattern.ts";
import { inNaturalOrder } from "../files/slide_names.ts";
import { correctPixelSize } from "../files/pixel_size.ts";

export function selectionActions(selected: (FoundMaterial & { stain: string })[]): Actions {
  const files = selected.map(({ material }) => material);
  return [["Analyse", () => startAnalysis({ inputs: files.map(({ id }) => id) })], ["Move to a case", () => moveFiles(files)], ["Rename by pattern", () => renameByPattern(selected)], ["Correct pixel size", () => correctPixelSize(files.map(({ id }) => id))], ["Delete", () => deleteFiles(files)]];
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
