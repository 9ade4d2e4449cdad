// Renames, moves, archives and deletes a file, and sets its expiry, hold and number of copies.

import { startRestore } from "../api/archive.ts";
import { Edit } from "../api/edits.ts";
import type { PatchHold } from "../api/generated.ts";
import type { Material } from "../api/types.ts";
import { changeEach, nameEdit } from "../files/changes.ts";
import { localDate } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, searches } from "../services.ts";
import { type Action, ActionButtons, type Actions, available } from "../ui/actions.tsx";
import { Dialog, openDialog, openForm } from "../ui/dialog.tsx";
import { choice, text } from "../ui/dialog_fields.tsx";
import { deleteFiles, moveFiles } from "./selection_actions.tsx";

/** The server's limit. */
const COPIES_MAX = 16;

export function showFileActions(material: Material): void {
  void openDialog(({ close }) => {
    const actions = available(actionsOn(material)).map(([label, run]): Action => [label, () => (close(), run())]);
    return <Dialog title={material.name} close={close}><ActionButtons kind="action-list" of={actions} /></Dialog>;
  });
}

function actionsOn(material: Material): Actions {
  // An unfinished upload can go neither to the trash nor to another case.
  if (material.state === "receiving") return [["Delete for good", () => deleteFiles([material])]];
  return [
    ["Rename", () => rename(material)],
    ["Move to a case", () => moveFiles([material])],
    ["Set expiry", async () => (await import("./expiry_dialog.tsx")).setExpiry(material)],
    isAdministrator() && ["Set number of copies", () => setCopies(material)],
    isAdministrator() && ["Protect against deletion", () => setHold(material)],
    material.state === "archived" || material.archive?.state === "archiving"
      ? ["Restore from the archive", () => searches.after(startRestore(api, material.id))]
      : isAdministrator() && ["Archive now", () => searches.after(api.post(`/v1/materials/${material.id}/archive`))],
    ["Delete", () => deleteFiles([material])],
  ];
}

function rename(file: Material): Promise<unknown> {
  const edit = nameEdit(file.id, file.name);
  const send = ({ name }: { name: string }): Promise<void> => changeEach([file], "renamed", () => edit.save({ name }), () => nameEdit(file.id, name).save({ name: file.name }));
  return openForm({ title: `Rename ${file.name}`, fields: { name: text("Name", { value: file.name }) }, action: "Rename", send });
}

function setHold(file: Material): Promise<unknown> {
  const valuesOf = (material: Material) => {
    const { legal_hold = "", keep_until: until } = material.own_hold ?? material;
    return { legal_hold: legal_hold ?? "", keep_until: until ? localDate(Date.parse(until) - 1) : "" };
  };
  const shown = valuesOf(file);
  const edit = new Edit(api, `/v1/materials/${file.id}`, shown, valuesOf, ({ legal_hold: reason, keep_until: date }) => {
    const body: PatchHold = {};
    if (reason !== undefined) body.legal_hold = reason || null;
    if (date !== undefined) body.keep_until = date ? new Date(`${date}T24:00`).toISOString() : null;
    return { body, path: `/v1/materials/${file.id}/hold` };
  });
  return openForm({
    title: `Protect ${file.name}`,
    text: [
      "Nobody can delete the file while either field applies. Empty a field to release the file. The audit log records both.",
      file.own_hold && "A case or a space holds it too, whatever you enter here.",
    ],
    fields: {
      legal_hold: text("Reason for a legal hold", { value: shown.legal_hold, optional: true }),
      keep_until: text("Keep at least until", { value: shown.keep_until, optional: true, type: "date" }),
    },
    action: "Save",
    send: (values) => searches.after(edit.save(values)),
  });
}

function setCopies({ id, name, population }: Material): Promise<unknown> {
  const numbers = Object.fromEntries(Array.from({ length: COPIES_MAX }, (_, index) => [index + 1, String(index + 1)]));
  const edit = new Edit(api, `/v1/materials/${id}`, { population }, (now: Material) => ({ population: now.population }));
  return openForm({
    title: `Copies of ${name}`,
    text: ["Each copy needs a node of its own. With one copy, a failed disk loses the file."],
    fields: { copies: choice<string>("Number of copies", numbers, String(population || 1)) },
    action: "Save",
    send: ({ copies }) => searches.after(edit.save({ population: Number(copies) })),
  });
}
