// Creates, edits and deletes cases, and marks them as read.

import { teamInput } from "../people/user_and_team_lookup.ts";
import type { Case, CaseState, CreateCase, FoundCase, Me, PatchAssignment, PatchCase, PatchCaseStatus, Team } from "../api/generated.ts";
import { Edit } from "../api/edits.ts";
import { fetchAll } from "../api/paging.ts";
import { findCases } from "../api/search.ts";
import { api, navigate, searches } from "../services.ts";
import { ExpiryNote } from "../trash/rule.tsx";
import { openForm, showMessage } from "../ui/dialog.tsx";
import { DAY_S, limit, prose, text, withNote } from "../ui/dialog_fields.tsx";
import { offerUndo } from "../ui/notices.tsx";
import { caseName } from "../ui/privacy.ts";
import { refuseTypedText } from "./case_changes.ts";

export const CASE_STATES: Record<CaseState, string> = { open: "Open", in_progress: "In progress", closed: "Closed" };

export function mayDelete(me: Me | undefined, of: Case): boolean {
  return me?.administrator === true || (me?.teams ?? []).some(({ team, role }) => team === of.team && role === "administrator");
}

export function mayEdit(me: Me | undefined, of: Case): boolean {
  return mayDelete(me, of) || of.created_by === (me?.user?.id ?? me?.name);
}

export function markRead(id: string, read: boolean): Promise<void> {
  return searches.after(api.patch(`/v1/cases/${id}/status`, { read } satisfies PatchCaseStatus));
}

export async function createCase(): Promise<void> {
  const teams = await fetchAll<Team>(api, "/v1/teams");
  if (teams.length === 0) {
    const link = <a class="button primary" href="/manage/teams">Go to Teams</a>;
    return showMessage("New case", "A case belongs to a team, and you are in none. Create one, or ask a colleague to add you.", link);
  }
  const created = await openForm({
    title: "New case",
    fields: {
      name: text("Case number", { hint: "Uploads whose name or barcode begins with it go into this case" }),
      description: prose("Description"),
      team: teamInput(teams),
    },
    action: "Create",
    send: (values) => api.post<Case>("/v1/cases", values satisfies CreateCase),
  });
  if (created) navigate(`/cases/${created.id}`);
}

type CaseEdit<Values extends object> = (shown: Values) => Edit<Case, Values>;

/** The Undo is an edit too, so it does not overrule a colleague either. */
function withUndo<Values extends object>(id: string, shown: Values, begin: CaseEdit<Values>): (wanted: Values, message: string) => Promise<Case> {
  const edit = begin(shown);
  return async (wanted, message) => {
    const saved = await searches.after(edit.save(wanted));
    offerUndo(message, `/v1/cases/${id}`, () => searches.after(begin(wanted).save(shown)), false);
    return saved;
  };
}

function fieldsOf({ name, description = "", expires_in_s, idle_expires_in_s }: Case) {
  return { name, description, expires_in_s: expires_in_s ?? null, idle_expires_in_s: idle_expires_in_s ?? null } satisfies PatchCase;
}

function caseSaver(edited: Case) {
  return withUndo(edited.id, fieldsOf(edited), (shown) => new Edit(api, `/v1/cases/${edited.id}`, shown, fieldsOf));
}

export async function editCase(edited: Case): Promise<void> {
  const save = caseSaver(edited);
  await openForm({
    title: `Edit ${edited.name}`,
    fields: {
      name: text("Case number", { value: edited.name, hint: `If you change it, the next slide with the number ${edited.name} opens a new case` }),
      description: prose("Description", edited.description),
      expires_in_s: limit("Days until files expire", DAY_S, edited.expires_in_s),
      idle_expires_in_s: withNote(limit("Days without use until files expire", DAY_S, edited.idle_expires_in_s), <ExpiryNote />),
    },
    action: "Save",
    send: (values) => {
      // A barcode reader would rename the case, and save that with its Enter.
      if (values.name !== edited.name) refuseTypedText();
      return save(values, `${edited.name} is saved${values.name === edited.name ? "" : ` as ${values.name}`}.`);
    },
  });
}

export function describeCase(edited: Case): Promise<unknown> {
  const save = caseSaver(edited);
  return openForm({
    title: `Describe ${edited.name}`,
    fields: { description: prose("Description", edited.description) },
    action: "Save",
    send: (values) => save({ ...fieldsOf(edited), ...values }, `${edited.name} is saved.`),
  });
}

export function expectSlides(found: FoundCase): Promise<unknown> {
  const { id } = found.case;
  const valuesOf = (of: FoundCase | undefined) => ({ expected_slides: of?.expected_slides ?? null }) satisfies PatchAssignment;
  const current = async () => valuesOf((await findCases(api, { id, limit: 1 })).items[0]);
  const save = withUndo(id, valuesOf(found), (shown) => new Edit(api, `/v1/cases/${id}`, shown, current, (body) => ({ body, path: `/v1/cases/${id}/assignment` })));
  return openForm({
    title: "Expected slides",
    text: ["The assignee is told when all have arrived. Rescans do not count."],
    fields: { expected_slides: limit("Number of slides", 1, found.expected_slides) },
    action: "Save",
    send: (values) => save(values, `${caseName(found.case)} expects ${values.expected_slides ?? "any number of"} slides.`),
  });
}

export async function deleteCase(found: FoundCase): Promise<void> {
  await (await import("../trash/delete.tsx")).deleteCase(found);
}
