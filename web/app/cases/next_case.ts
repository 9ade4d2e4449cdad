// The worklist's query, and the step from one of its cases to the next.

import { type CaseQuery, dayPeriod, findCases, NEEDS_A_CASE } from "../api/search.ts";
import { isRestarting, PLACE_KEYS } from "../api/session.ts";
import { pagePath } from "../base_path.ts";
import { endText, markAsStray, standsAlone } from "../ui/typing.ts";
import { api, navigate, openCase, store } from "../services.ts";
import { notices } from "../ui/notices.tsx";
import { changeCases } from "./case_changes.ts";
import { trayOf } from "./tray/tray_slides.ts";

const CASES_PER_PAGE = 30;
/** The filters with which this tab showed the worklist last. */
const FILTERS_KEY = `${PLACE_KEYS}worklist`;

export function rememberWorklist(filters: URLSearchParams): void {
  // A search for one case is no list to work through, and its words may name a patient.
  if (!isRestarting()) sessionStorage.setItem(FILTERS_KEY, String(new URLSearchParams([...filters].filter(([name]) => name !== "q"))));
}

export function worklistPath(): string {
  return `/?${sessionStorage.getItem(FILTERS_KEY) ?? ""}`.replace(/\?$/, "");
}

export function worklistQuery(filters: URLSearchParams): CaseQuery {
  const { q = "", day = "", person = "", state = "", show, assignee = "", priority = "", sort = "" } = Object.fromEntries(filters);
  return {
    ...{ q, person, priority, sort, limit: CASES_PER_PAGE },
    ...dayPeriod(day),
    ...(state === "unfinished" ? { closed: false } : { state }),
    ...(assignee === "none" ? { assigned: false } : { assignee: assignee === "me" ? (store.state.me?.user?.id ?? "") : assignee }),
    ...(show?.endsWith("read") && { read: show === "read" }),
  };
}

let isFinishing = false;

export async function finishByKey(): Promise<void> {
  const { id } = openCase;
  if (id === undefined) return;
  markAsStray();
  notices.show("Finishing the case. Any key stops that.", "plain", "typing");
  if (!(await standsAlone()) || openCase.id !== id) {
    return notices.show("The case is not finished: N counts only by itself. To write, click into a field first.", "warn", "typing");
  }
  notices.hide("typing");
  endText();
  await finishAndOpenNext();
}

export async function finishAndOpenNext(): Promise<void> {
  const { found } = openCase;
  if (!found || isFinishing) return;
  isFinishing = true;
  // Otherwise the next space would press the button again.
  (document.activeElement as HTMLElement | null)?.blur();
  try {
    const [{ id }, here, filters] = [found.case, pagePath(), sessionStorage.getItem(FILTERS_KEY) ?? ""];
    const { items } = await findCases(api, { ...worklistQuery(new URLSearchParams(filters)), closed: false });
    const at = items.findIndex((other) => other.case.id === id);
    const waiting = [...items.slice(at + 1), ...items].filter((other) => other.case.id !== id && other.slides.length > 0 && other.case.name !== NEEDS_A_CASE);
    const next = waiting.find(({ priority }) => priority === "urgent") ?? waiting[0];
    if (!(await changeCases([id], "state", "closed", () => navigate(here)))) return;
    const first = next && trayOf(next).find(({ isRescanned }) => !isRescanned);
    if (next) return navigate(first ? `/view/${first.material.id}` : `/cases/${next.case.id}`);
    navigate(worklistPath());
    notices.show("No other case with slides is waiting.");
  } finally {
    isFinishing = false;
  }
}
