// Creates, edits and deletes cases, and sets their status.

import type { Case, CaseState, CreateCase, FoundCase, Me, PatchCase, PatchCaseStatus, Team } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { inputProblem } from "../api/problem.ts";
import { h } from "../dom.ts";
import { plural } from "../format.ts";
import { LabelledControl } from "../forms/field.ts";
import { openForm, showMessage } from "../forms/form_dialog.ts";
import { DAY_S, type Input, choice, limit, text } from "../forms/dialog_fields.ts";
import type { LibraryDeps } from "./deps.ts";

export const CASE_STATES: Record<CaseState, string> = { open: "Open", in_progress: "In progress", closed: "Closed" };

export function mayDelete(me: Me | undefined, of: Case): boolean {
  return me?.administrator === true || (me?.teams ?? []).some(({ team, role }) => team === of.team && role === "administrator");
}

export function mayEdit(me: Me | undefined, of: Case): boolean {
  return mayDelete(me, of) || of.created_by === (me?.user?.id ?? me?.name);
}

export function setStatus({ api, searches }: LibraryDeps, id: string, status: PatchCaseStatus): Promise<void> {
  return searches.after(api.patch(`/v1/cases/${id}/status`, status));
}

export async function createCase({ api, navigate }: LibraryDeps): Promise<void> {
  const teams = await fetchAll<Team>(api, "/v1/teams");
  if (teams.length === 0) {
    const link = h("a", { class: "button primary", href: "/manage/teams" }, "Go to Teams");
    return showMessage("New case", "A case belongs to a team, and you are in none. Create one, or ask a colleague to add you.", link);
  }
  const created = await openForm({
    title: "New case",
    fields: {
      name: text("Case number", { hint: "Uploads whose name or barcode begins with it go into this case" }),
      description: descriptionInput(),
      team: choice("Team", Object.fromEntries(teams.map(({ id, name }) => [id, name]))),
    },
    action: "Create",
    send: (values) => api.post<Case>("/v1/cases", values satisfies CreateCase),
  });
  if (created) navigate(`/cases/${created.id}`);
}

export function editCase({ api, searches }: LibraryDeps, edited: Case): Promise<unknown> {
  return openForm({
    title: `Edit ${edited.name}`,
    fields: {
      name: text("Case number", { value: edited.name }),
      description: descriptionInput(edited.description),
      expires_in_s: limit("Days until new files expire", DAY_S, edited.expires_in_s),
      idle_expires_in_s: limit("Days without use until new files expire", DAY_S, edited.idle_expires_in_s),
    },
    action: "Save",
    send: (values) => searches.after(api.patch(`/v1/cases/${edited.id}`, values satisfies PatchCase)),
  });
}

export function deleteCase({ api, navigate }: LibraryDeps, { case: { id, name }, slide_count: slides }: FoundCase): Promise<unknown> {
  return openForm({
    title: `Delete ${name}?`,
    text: [`This deletes its ${plural(slides, "slide")} and all its other files for good. They do not go to the trash.`],
    fields: { typed: text("Type the case number") },
    action: "Delete for good",
    danger: true,
    send: async ({ typed }) => {
      if (typed !== name.trim()) throw inputProblem("Nothing was deleted", "the number does not match", `Type ${name}.`);
      await api.delete(`/v1/cases/${id}`);
      navigate("/");
    },
  });
}

function descriptionInput(value = ""): Input<string> {
  const area = h("textarea", { rows: 3, class: "prose" }, value);
  return { element: new LabelledControl(area, "Description (optional)").element, read: () => area.value.trim() };
}
