// Lists what was deleted or overwritten, and brings back what one command has taken.

import type { Deletion, DeletionStep } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { localTime, plural } from "../format.ts";
import { api, searches } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm, showMessage } from "../ui/dialog.tsx";
import { useLive } from "../ui/hooks.ts";
import { notices, offerUndo } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { type Column, Table } from "../ui/table.tsx";

const COLUMNS: Column<Deletion>[] = [
  ["Time", ({ at }) => localTime(at)],
  ["By", ({ by }) => by],
  ["What", describe],
  ["Files", ({ names, files }) => (namesHidden.value ? "" : names.join(", ") + (files > names.length ? ", …" : ""))],
  ["Kept until", ({ until }) => localTime(until)],
];

function describe({ kind, files, places }: Deletion): string {
  const place = namesHidden.value ? "" : places.join(", ");
  if (kind === "case") return `The case ${place} with ${plural(files, "file")}`;
  return `${plural(files, kind === "overwritten" ? "overwritten file" : "file")}${place && ` in ${place}`}`;
}

async function inSteps(id: string, action: "undo" | "purge"): Promise<void> {
  const remarks: string[] = [];
  let done = 0;
  let cursor = "";
  do {
    const step = await api.post<DeletionStep>(`/v1/deletions/${id}/${action}${cursor && `?cursor=${cursor}`}`);
    done += step.done;
    remarks.push(...step.refused.map((reason) => `Stays in the trash: ${reason}`), ...step.remarks);
    cursor = step.next_cursor ?? "";
    notices.show(
      `${plural(done, "file")} ${action === "undo" ? "restored" : "deleted for good"}${cursor ? " …" : "."}`,
      "plain",
      id,
    );
  } while (cursor);
  searches.refresh("now");
  if (remarks.length > 0) await showMessage("Please note", ...remarks);
}

/** Offers Undo for a deletion that has just been made, unless it is final. */
export function offerWayBack(deletion: string | null, message: string): void {
  // After the dialog has returned the focus.
  if (deletion) setTimeout(() => offerUndo(message, deletion, () => inSteps(deletion, "undo")));
}

export function Deletions(): Child {
  const deletions = useLive(() => fetchAll<Deletion>(api, "/v1/deletions"), []).value ?? [];
  if (deletions.length === 0) return null;
  const purge = (deletion: Deletion) =>
    confirm("Delete for good?", `${describe(deletion)}. This cannot be undone.`, "Delete for good", () =>
      inSteps(deletion.id, "purge"),
    );
  return (
    <Table
      label="Deletions"
      source={deletions}
      id={({ id }) => id}
      columns={COLUMNS}
      empty=""
      actions={(deletion) => [
        ["Undo", () => inSteps(deletion.id, "undo")],
        ["Delete for good", () => purge(deletion)],
      ]}
    />
  );
}
