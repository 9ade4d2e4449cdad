// Renames, moves, archives, deletes and restores a file, and sets its expiry, hold and number of copies.

import { startRestore } from "../api/archive.ts";
import type { MoveMaterial, PatchHold, PatchMaterial } from "../api/generated.ts";
import { describeResults } from "../api/result_counts.ts";
import type { Material } from "../api/types.ts";
import { h } from "../dom.ts";
import { localDate } from "../format.ts";
import { confirm, openDialog, openForm, showError } from "../forms/form_dialog.ts";
import { DAY_S, choice, limit, text } from "../forms/dialog_fields.ts";
import { isAdministrator } from "../live/identity.ts";
import { type Actions, actionButton, available } from "../tables/action.ts";
import { caseInput } from "./case_input.ts";
import type { LibraryDeps } from "./deps.ts";

/** The server's limit. */
const COPIES_MAX = 16;

type Deps = Pick<LibraryDeps, "api" | "searches" | "notices">;

export function showFileActions(deps: Deps, material: Material): void {
  const buttons = available(actionsOn(deps, material)).map(([label, run]) => actionButton([label, () => (close(), run())]));
  const { close } = openDialog({ title: material.name, body: [h("div", { class: "action-list" }, ...buttons)] });
  buttons[0]?.focus();
}

function actionsOn(deps: Deps, material: Material): Actions {
  const forGood = ["Delete for good", () => deleteForGood(deps, material)] as const;
  if (material.trashed_until !== undefined) return [["Restore", () => restore(deps, material.id)], forGood];
  // An unfinished upload can go neither to the trash nor to another case.
  if (material.state === "receiving") return [forGood];
  return [
    ["Rename", () => rename(deps, material)],
    ["Move to a case", () => move(deps, material)],
    ["Set expiry", () => setExpiry(deps, material)],
    isAdministrator() && ["Set number of copies", () => setCopies(deps, material)],
    isAdministrator() && ["Protect against deletion", () => setHold(deps, material)],
    material.state === "archived" || material.archive?.state === "archiving"
      ? ["Restore from the archive", () => deps.searches.after(startRestore(deps.api, material.id))]
      : isAdministrator() && ["Archive now", () => deps.searches.after(deps.api.post(`/v1/materials/${material.id}/archive`))],
    ["Delete", () => trash(deps, material)],
  ];
}

export function moveToCase({ api, searches }: Deps, id: string, caseId: string | undefined): Promise<Material> {
  return searches.after(api.put(`/v1/materials/${id}/case`, { case: caseId ?? null } satisfies MoveMaterial));
}

export async function restore({ api, searches, notices }: Deps, id: string): Promise<void> {
  const { name } = await searches.after(api.post<Material>(`/v1/materials/${id}/restore`));
  notices.show(`${name} was restored.`, "plain", id);
}

function patch({ api, searches }: Deps, id: string, changes: PatchMaterial): Promise<Material> {
  return searches.after(api.patch(`/v1/materials/${id}`, changes));
}

function offerUndo({ notices }: Deps, id: string, message: string, undo: () => Promise<unknown>): void {
  const run = (): void => void undo().catch((thrown: unknown) => showError("Undo", thrown));
  notices.show(message, "plain", id, { label: "Undo", run, focus: true });
}

async function rename(deps: Deps, { id, name }: Material): Promise<void> {
  const fields = { name: text("Name", { value: name }) };
  const renamed = await openForm({ title: `Rename ${name}`, fields, action: "Rename", send: (values) => patch(deps, id, values) });
  if (renamed) offerUndo(deps, id, `${name} is now ${renamed.name}.`, () => patch(deps, id, { name }));
}

async function move(deps: Deps, { id, name, space, case: former }: Material): Promise<void> {
  const target = await openForm({
    title: `Move ${name}`,
    text: [
      "The team of the case will see the file, its annotations and its results.",
      space !== undefined && `The file leaves the space ${space}. This cannot be undone.`,
    ],
    fields: { target: caseInput(deps.api, former) },
    action: "Move",
    send: ({ target }) => moveToCase(deps, id, target?.id).then(() => target),
  });
  if (target === undefined) return;
  const message = target ? `${name} was moved to ${target.name}.` : `${name} is in no case now.`;
  if (space === undefined) offerUndo(deps, id, message, () => moveToCase(deps, id, former));
  else deps.notices.show(message, "plain", id);
}

async function trash(deps: Deps, { id, name }: Material): Promise<void> {
  const send = async (): Promise<void> => {
    await deps.searches.after(deps.api.post(`/v1/materials/${id}/trash`));
    offerUndo(deps, id, `${name} was moved to the trash.`, () => restore(deps, id));
  };
  const results = await describeResults(deps.api, id);
  await (results ? confirm(`Move ${name} to the trash?`, results, "Move to the trash", send) : send());
}

async function deleteForGood({ api, searches }: Deps, { id, name }: Material): Promise<unknown> {
  const send = (): Promise<void> => searches.after(api.delete(`/v1/materials/${id}`));
  return confirm(`Delete ${name} for good?`, `The file and its annotations cannot be restored. ${await describeResults(api, id)}`, "Delete for good", send);
}

function setExpiry(deps: Deps, { id, name, expires_at: date, idle_s: idleS }: Material): Promise<unknown> {
  const leftS = date === undefined ? undefined : Math.round((Date.parse(date) - Date.now()) / 1000);
  return openForm({
    title: `Expiry of ${name}`,
    text: ["An expired file is deleted for good. Leave both fields empty to keep it."],
    fields: { fixed: limit("Days from now", DAY_S, leftS), idle: limit("Days without use", DAY_S, idleS) },
    action: "Save",
    // Sending an unchanged period would start it again.
    send: ({ fixed, idle }) => patch(deps, id, { ...(fixed !== leftS && { expires_in_s: fixed }), ...(idle !== idleS && { idle_expires_in_s: idle }) }),
  });
}

function setHold({ api, searches }: Deps, { id, name, legal_hold: reason = "", keep_until: until }: Material): Promise<unknown> {
  const date = until === undefined ? "" : localDate(Date.parse(until) - 1);
  return openForm({
    title: `Protect ${name}`,
    text: ["Nobody can delete the file while either field applies. Empty a field to release the file. The audit trail records both."],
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

function setCopies(deps: Deps, { id, name, population }: Material): Promise<unknown> {
  const numbers = Object.fromEntries(Array.from({ length: COPIES_MAX }, (_, index) => [index + 1, String(index + 1)]));
  return openForm({
    title: `Copies of ${name}`,
    text: ["Each copy needs a node of its own. With one copy, a failed disk loses the file."],
    fields: { copies: choice<string>("Number of copies", numbers, String(population)) },
    action: "Save",
    send: ({ copies }) => patch(deps, id, { population: Number(copies) }),
  });
}
