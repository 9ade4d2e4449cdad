// A case's number and description, with the controls that every member of its team has.

import type { FoundCase, PatchAssignment } from "../api/generated.ts";
import { dotted, localTime, plural } from "../format.ts";
import { api, searches } from "../services.ts";
import { ActionButtons, type Actions } from "../ui/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { SavedSelect } from "../ui/fields.tsx";
import { caseName, namesHidden } from "../ui/privacy.ts";
import { CASE_STATES, setStatus } from "./case_actions.tsx";
import { colleagueChoices, nameOfLogin, personName } from "./colleagues.ts";
import { MissingSlides } from "./intake/missing_slides.tsx";

/** Its priority, assignee and state. */
export function caseControls({ case: of, priority = "routine", assignee, state }: FoundCase): Child[] {
  const assign = (patch: PatchAssignment): Promise<void> => searches.after(api.patch(`/v1/cases/${of.id}/assignment`, patch));
  const people = { "": "Unassigned", ...(assignee && { [assignee.id]: personName(assignee) }), ...colleagueChoices(of.team) };
  const name = caseName(of);
  return [
    <SavedSelect aria-label={`Priority of ${name}`} class={priority} options={{ routine: "Routine", urgent: "Urgent" }} value={priority} choose={(priority) => assign({ priority })} />,
    <SavedSelect aria-label={`Assignee of ${name}`} options={people} value={assignee?.id ?? ""} choose={(id) => assign({ assignee: id || null })} />,
    <SavedSelect aria-label={`State of ${name}`} options={CASE_STATES} value={state} choose={(state) => setStatus(of.id, { state })} />,
  ];
}

export function CaseHeader({ found, Heading, actions }: { found: FoundCase; Heading: "h1" | "h2"; actions: Actions }): Child {
  return (
    <div class="case-header" key={found.case.id}>
      <div class="case-text">
        <div class="case-title"><Heading><a href={`/cases/${found.case.id}`}>{caseName(found.case)}</a></Heading><Chip tone="busy" text={isUnread(found) && "Unread"} /></div>
        <p class="case-description">{!namesHidden.value && found.case.description}</p>
        <p class="muted">{dotted(plural(found.slide_count, "slide"), completeness(found), nameOfLogin(found.creator), localTime(found.active_at))}</p>
        <MissingSlides found={found} />
      </div>
      <div class="case-controls">{caseControls(found).map((control) => <div class="field">{control}</div>)}<ActionButtons of={actions} /></div>
    </div>
  );
}

export function isUnread({ read, state }: FoundCase): boolean {
  return !read && state !== "closed";
}

export function completeness({ complete, expected_slides: expected }: FoundCase): string | undefined {
  return expected === undefined ? undefined : complete ? "Complete" : `${expected} expected`;
}
