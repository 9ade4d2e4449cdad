// The one way to change a case's state, assignee or priority. It asks if need be, says what it has done, and offers Undo.

import type { FoundCase } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { findCases } from "../api/search.ts";
import { colleagueChoices } from "../people/colleagues.ts";
import { api, searches } from "../services.ts";
import { openForm } from "../ui/dialog.tsx";
import { notices, offerUndo } from "../ui/notices.tsx";
import { caseName } from "../ui/privacy.ts";
import { isTyping } from "../ui/typing.ts";
import { unfinishedWork } from "./unfinished_work.ts";

/** The value for an assignee is a user's id, or empty. */
export type CaseField = "state" | "assignee" | "priority";

export function fieldOf(found: FoundCase, field: CaseField): string {
  return { state: found.state, assignee: found.assignee?.id ?? "", priority: found.priority ?? "routine" }[field];
}

/** Resolves to false if the user has not agreed. */
export async function changeCases(
  ids: string[],
  field: CaseField,
  value: string,
  afterUndo?: () => void,
): Promise<boolean> {
  refuseTypedText();
  const current = field === "state" && value === "closed" ? await loadIfFinishable(ids) : await loadCases(ids);
  if (!current) return false;
  const changed: FoundCase[] = [];
  try {
    for (const found of current.filter((one) => fieldOf(one, field) !== value)) {
      await write(found, field, value);
      changed.push(found);
    }
  } finally {
    if (changed.length > 0) {
      const undo = (): Promise<void> => undoChange(changed, field, value).then(afterUndo);
      offerUndo(describe(changed, field, value), `${ids} ${field}`, undo, false);
    }
  }
  return true;
}

/** Text can reach any button with Tab, and press it with a space or Enter. */
export function refuseTypedText(): void {
  if (isTyping())
    throw inputProblem(
      "Nothing was changed",
      "the key came right after typed text",
      "Wait a moment, or use the mouse.",
    );
}

/** The screen may be seconds behind. */
async function loadCases(ids: string[]): Promise<FoundCase[]> {
  const pages = await Promise.all(ids.map((id) => findCases(api, { id, limit: 1 })));
  const found = pages.flatMap(({ items }) => items);
  if (found.length < ids.length)
    throw inputProblem("Nothing was changed", "a case was deleted, or you have left its team", "Reload the page.");
  return found;
}

/** Asks again if something has come up while the question was open. */
async function loadIfFinishable(ids: string[], accepted: string[] = []): Promise<FoundCase[] | undefined> {
  const current = await loadCases(ids);
  const lines: string[] = [];
  for (const found of current.filter(({ state }) => state !== "closed")) {
    const reasons = await unfinishedWork(found);
    if (reasons.length > 0) lines.push(`${caseName(found.case)}: ${reasons.join(", ")}.`);
  }
  if (lines.every((line) => accepted.includes(line))) return current;
  const send = async (): Promise<boolean> => {
    refuseTypedText();
    return true;
  };
  const text = [accepted.length > 0 && "Something has changed meanwhile.", ...lines];
  if (!(await openForm({ title: "Finish anyway?", text, action: "Finish anyway", danger: true, send })))
    return undefined;
  return loadIfFinishable(ids, lines);
}

async function write({ case: { id } }: FoundCase, field: CaseField, value: string, read?: boolean): Promise<void> {
  try {
    if (field === "state") await api.patch(`/v1/cases/${id}/status`, { state: value, read });
    else await api.patch(`/v1/cases/${id}/assignment`, { [field]: value || null });
  } catch (thrown) {
    // Only the response may have been lost.
    const [now] = await loadCases([id]);
    if (!now || fieldOf(now, field) !== value) throw thrown;
  } finally {
    searches.refresh("now");
  }
}

async function undoChange(changed: FoundCase[], field: CaseField, value: string): Promise<void> {
  refuseTypedText();
  const sentences: string[] = [];
  for (const before of changed) {
    const [now = before] = await loadCases([before.case.id]);
    if (fieldOf(now, field) === value) {
      await write(before, field, fieldOf(before, field), before.read);
      sentences.push(describe([before], field, fieldOf(before, field)));
    } else {
      sentences.push(`${caseName(before.case)} was changed again meanwhile, and stays as it is.`);
    }
  }
  notices.show(sentences.join(" "));
}

function describe(cases: FoundCase[], field: CaseField, value: string): string {
  const subject = cases.length === 1 && cases[0] ? `${caseName(cases[0].case)} is` : `${cases.length} cases are`;
  if (field !== "assignee") return `${subject} ${value.replace("_", " ")}.`;
  return value
    ? `${subject} assigned to ${colleagueChoices()[value] ?? "somebody outside the team"}.`
    : `${subject} unassigned.`;
}
