// Changes or moves files one by one, and offers to undo that.

import { changeCurrent, Edit, type Write } from "../api/edits.ts";
import type { MoveMaterial } from "../api/generated.ts";
import { inputProblem, problemText } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { plural, subject } from "../format.ts";
import { api, searches } from "../services.ts";
import { showMessage } from "../ui/dialog.tsx";
import { notices, offerUndo } from "../ui/notices.tsx";

type Change<T = Material> = (file: T) => Promise<unknown>;

/** One refusal does not stop the others. Throws if nothing was changed. */
export async function changeEach<T extends Pick<Material, "id" | "name">>(
  files: T[],
  outcome: string,
  change: Change<T>,
  undo?: Change<T>,
): Promise<void> {
  const done: T[] = [];
  const failures = new Map<T, unknown>();
  for (const [at, file] of files.entries()) {
    if (at > 0) notices.show(`${at} of ${files.length} done …`, "plain", "progress");
    await change(file).then(
      () => done.push(file),
      (thrown: unknown) => failures.set(file, thrown),
    );
  }
  notices.hide("progress");
  searches.refresh("now");
  if (!done[0]) throw [...failures.values()][0];
  const message = `${subject(done)} ${done.length === 1 ? "was" : "were"} ${outcome}.`;
  const { id } = done[0];
  // After the dialog has returned the focus.
  setTimeout(() =>
    undo ? offerUndo(message, id, () => changeEach(done, "restored", undo)) : notices.show(message, "plain", id),
  );
  if (failures.size > 0)
    await showMessage(
      `Not changed: ${plural(failures.size, "file")}`,
      ...[...failures].map(([{ name }, thrown]) => `${name}: ${problemText(thrown)}`),
    );
}

export type Move = (file: Material) => Write;

export function moveIfStillIn(id: string, seenCase: string | undefined, move: Write): Promise<Material> {
  return changeCurrent<Material>(api, `/v1/materials/${id}`, (now) => {
    if (now.case !== seenCase)
      throw inputProblem("Not moved", "somebody has moved it meanwhile", "Look where it is now.");
    return move;
  });
}

/** Like `changeEach`, for a move between cases. Neither it nor its Undo overrules where a colleague has put a file since. */
export function moveEach(files: Material[], outcome: string, move: Move, moveBack?: Move): Promise<void> {
  const places = new Map(files.map((file) => [file.id, file.case]));
  const unlessMoved =
    (write: Move): Change =>
    async (file) => {
      await moveIfStillIn(file.id, places.get(file.id), write(file));
      places.set(
        file.id,
        await api.get<Material>(`/v1/materials/${file.id}`).then(
          (moved) => moved.case,
          () => "unknown",
        ),
      );
    };
  return changeEach(files, outcome, unlessMoved(move), moveBack && unlessMoved(moveBack));
}

export function moveToCase(id: string, caseId: string | undefined): Write {
  return { method: "PUT", path: `/v1/materials/${id}/case`, body: { case: caseId ?? null } satisfies MoveMaterial };
}

export function nameEdit(id: string, shown: string): Edit<Material, { name: string }> {
  return new Edit(api, `/v1/materials/${id}`, { name: shown }, ({ name }: Material) => ({ name }));
}
