// Renames, moves, archives, deletes and restores a file, and sets its expiry, hold and number of copies.

import { startRestore } from "../api/archive.ts";
import type { PatchHold, PatchMaterial } from "../api/generated.ts";
import { describeResults } from "../api/result_counts.ts";
import type { Material } from "../api/types.ts";
import { localDate } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, searches } from "../services.ts";
import { type Action, ActionButtons, type Actions, available } from "../ui/actions.tsx";
import { confirm, Dialog, openDialog, openForm } from "../ui/dialog.tsx";
import { choice, DAY_S, limit, text } from "../ui/dialog_fields.tsx";
import { moveFiles, renameFiles, restoreFiles, trashFiles } from "./selection_actions.tsx";
import { deletionInSource } from "./sources.ts";

/** The server's limit. */
const COPIES_MAX = 16;

export function showFileActions(material: Material): void {
  void openDialog(({ close }) => {
    const actions = available(actionsOn(material)).map(([label, run]): Action => [label, () => (close(), run())]);
    return <Dialog title={material.name} close={close}><ActionButtons kind="action-list" of={actions} /></Dialog>;
  });
}

function actionsOn(material: Material): Actions {
  const forGood = ["Delete for good", () => deleteForGood(material)] as const;
  if (material.trashed_until !== undefined) return [["Restore", () => restoreFiles([material])], forGood];
  // An unfinished upload can go neither to the trash nor to another case.
  if (material.state === "receiving") return [forGood];
  return [
    ["Rename", () => rename(material)],
    ["Move to a case", () => moveFiles([material])],
    ["Set expiry", () => setExpiry(material)],
    isAdministrator() && ["Set number of copies", () => setCopies(material)],
    isAdministrator() && ["Protect against deletion", () => setHold(material)],
    material.state === "archived" || material.archive?.state === "archiving"
      ? ["Restore from the archive", () => searches.after(startRestore(api, material.id))]
      : isAdministrator() && ["Archive now", () => searches.after(api.post(`/v1/materials/${material.id}/archive`))],
    ["Delete", () => trashFiles([material])],
  ];
}

function patch(id: string, changes: PatchMaterial): Promise<Material> {
  return searches.after(api.patch(`/v1/materials/${id}`, changes));
}

function rename(file: Material): Promise<unknown> {
  return openForm({ title: `Rename ${file.name}`, fields: { name: text("Name", { value: file.name }) }, action: "Rename", send: ({ name }) => renameFiles([file], [name]) });
}

async function deleteForGood(material: Material): Promise<unknown> {
  const { id, name } = material;
  const send = (): Promise<void> => searches.after(api.delete(`/v1/materials/${id}`));
  return confirm(`Delete ${name} for good?`, `The file and its annotations cannot be restored. ${await describeResults(api, id)} ${deletionInSource([material])}`.trim(), "Delete for good", send);
}

function setExpiry({ id, name, expires_at: date, idle_s: idleS }: Material): Promise<unknown> {
  const leftS = date === undefined ? undefined : Math.round((Date.parse(date) - Date.now()) / 1000);
  return openForm({
    title: `Expiry of ${name}`,
    text: ["An expired file is deleted for good. Leave both fields empty to keep it."],
    fields: { fixed: limit("Days from now", DAY_S, leftS), idle: limit("Days without use", DAY_S, idleS) },
    action: "Save",
    // Sending an unchanged period would start it again.
    send: ({ fixed, idle }) => patch(id, { ...(fixed !== leftS && { expires_in_s: fixed }), ...(idle !== idleS && { idle_expires_in_s: idle }) }),
  });
}

function setHold({ id, name, legal_hold: reason = "", keep_until: until }: Material): Promise<unknown> {
  const date = until === undefined ? "" : localDate(Date.parse(until) - 1);
  return openForm({
    title: `Protect ${name}`,
    text: ["Nobody can delete the file while either field applies. Empty a field to release the file. The audit log records both."],
    fields: {
      legal: text("Reason for a legal hold", { value: reason, optional: true }),
      keep: text("Keep at least until", { value: date, optional: true, type: "date" }),
    },
    action: "Save",
    send: ({ legal, keep }) => {
      const changes: PatchHold = {
        ...(legal !== reason && { legal_hold: legal || null }),
        ...(keep !== date && { keep_until: keep ? new Date(`${keep}T24:00`).toISOString() : null }),
      };
      return searches.after(api.patch(`/v1/materials/${id}/hold`, changes));
    },
  });
}

function setCopies({ id, name, population }: Material): Promise<unknown> {
  const numbers = Object.fromEntries(Array.from({ length: COPIES_MAX }, (_, index) => [index + 1, String(index + 1)]));
  return openForm({
    title: `Copies of ${name}`,
    text: ["Each copy needs a node of its own. With one copy, a failed disk loses the file."],
    fields: { copies: choice<string>("Number of copies", numbers, String(population || 1)) },
    action: "Save",
    send: ({ copies }) => patch(id, { population: Number(copies) }),
  });
}
