// The menus for the priority, assignee and state of one case or several.

import { useRef } from "preact/hooks";
import type { FoundCase } from "../api/generated.ts";
import { capitalise, plural } from "../format.ts";
import { colleagueChoices, personName } from "../people/colleagues.ts";
import type { Child } from "../ui/controls.tsx";
import { attempt } from "../ui/notices.tsx";
import { caseName } from "../ui/privacy.ts";
import { assumeText, isCharacter, isTyping } from "../ui/typing.ts";
import { CASE_STATES } from "./case_actions.tsx";
import { type CaseField, changeCases, fieldOf } from "./case_changes.ts";

const MIXED = "mixed";
/** The page gets no keys from an open menu, where "C26-1" and Enter would choose "Closed". Nobody types this character. */
const UNTYPABLE = "\u200b";

export function CaseMenus({ of: cases }: { of: FoundCase[] }): Child {
  const people: Record<string, string> = { "": "Unassigned" };
  for (const {
    case: { team },
    assignee,
  } of cases) {
    if (assignee) people[assignee.id] = personName(assignee);
    Object.assign(people, colleagueChoices(team));
  }
  return (
    <>
      <Menu cases={cases} field="priority" options={{ routine: "Routine", urgent: "Urgent" }} />
      <Menu cases={cases} field="assignee" options={people} />
      <Menu cases={cases} field="state" options={CASE_STATES} />
    </>
  );
}

function Menu({
  cases,
  field,
  options,
}: {
  cases: FoundCase[];
  field: CaseField;
  options: Record<string, string>;
}): Child {
  const wasClicked = useRef(false);
  const [first] = cases;
  if (!first) return null;
  const value = cases.every((one) => fieldOf(one, field) === fieldOf(first, field)) ? fieldOf(first, field) : MIXED;
  const subject = cases.length === 1 ? caseName(first.case) : plural(cases.length, "case");
  const leave = ({ relatedTarget }: FocusEvent): void => {
    // The open menu may have taken a barcode, whose Tab and Enter now go on to the next button.
    if (wasClicked.current && (relatedTarget as Element | null)?.matches(":not(:hover)")) assumeText();
    wasClicked.current = false;
  };
  const choose = ({ currentTarget: menu }: { currentTarget: HTMLSelectElement }): void => {
    const chosen = menu.value;
    // It shows only what is stored, and the keys return to the slide.
    menu.value = value;
    menu.blur();
    attempt(() =>
      changeCases(
        cases.map((one) => one.case.id),
        field,
        chosen,
      ),
    );
  };
  return (
    <div class="field">
      <select
        aria-label={`${capitalise(field)} of ${subject}`}
        class={value}
        value={value}
        onChange={choose}
        onMouseDown={() => {
          wasClicked.current = true;
        }}
        onBlur={leave}
        onKeyDown={keepClosedMenu}
      >
        {value === MIXED && (
          <option value={MIXED} disabled>
            {capitalise(field)} …
          </option>
        )}
        {Object.entries(options).map(([key, label]) => (
          <option key={key} value={key}>
            {UNTYPABLE + label}
          </option>
        ))}
      </select>
    </div>
  );
}

/** In a closed menu, arrows and letters would choose without showing the choices. Space opens it. */
function keepClosedMenu(event: KeyboardEvent & { currentTarget: HTMLSelectElement }): void {
  const opens = [" ", "Enter"].includes(event.key);
  const moves = /^(Arrow|Page|Home|End)/.test(event.key) && !event.altKey;
  const isOpen = CSS.supports("selector(:open)") && event.currentTarget.matches(":open");
  if (isCharacter(event) || (moves && !isOpen) || (opens && isTyping())) {
    event.preventDefault();
    event.currentTarget.blur();
  }
}
