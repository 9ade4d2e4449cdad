// Steps through the list from which a slide was opened.
//
// The list is in the history's entry, and not in the address, so a link to a slide tells nothing about its patient.

import type { SelectionPage } from "../api/generated.ts";
import { pagePath } from "../base_path.ts";
import { folderPath } from "../files/folder_path.ts";
import { api, navigate, store } from "../services.ts";
import { type Query, withQuery } from "../studies/selection.ts";
import { useLoad } from "../ui/hooks.ts";
import { attempt, notices } from "../ui/notices.tsx";

export interface Walk {
  selection: Query;
  /** The list's address. */
  from: string;
}

/** Quick presses of a key take turns. */
let lastStep: Promise<unknown> = Promise.resolve();

/** A slide of a space that was opened by its address has its folder as its list. */
export function currentWalk(): Walk | undefined {
  const { openId, material, access } = store.state;
  if (openId === undefined) return undefined;
  const { selection, from } = (history.state ?? {}) as Partial<Walk>;
  if (selection && from) return { selection, from };
  if (access !== "full" || material?.content?.kind !== "slide" || material.case || material.origin) return undefined;
  if (material.space === undefined || material.key === undefined) return undefined;
  const prefix = material.key.replace(/[^/]*$/, "");
  return { selection: { space: material.space, prefix }, from: folderPath(material.space, prefix) };
}

/** `fragment` says what to show of the slide. */
export function openWithin(selection: Query, id: string, fragment = ""): void {
  const walk: Walk = { selection, from: currentWalk()?.from ?? pagePath() + location.search };
  navigate(`/view/${id}${fragment}`);
  history.replaceState(walk, "");
}

/** With a modifier key, the browser opens a link as usual. */
export function isPlainClick(event: MouseEvent): boolean {
  return !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
}

export function openOnClick(selection: Query, id: string): (event: MouseEvent) => void {
  return (event) => {
    if (!isPlainClick(event)) return;
    event.preventDefault();
    openWithin(selection, id);
  };
}

async function neighbours(selection: Query): Promise<{ page: SelectionPage; at: number }> {
  const around = store.state.openId ?? "";
  const query = { ...selection, around, limit: "3" };
  const page = await api.get<SelectionPage>(withQuery("/v1/selection", query));
  return { page, at: page.items.findIndex(({ material }) => material.id === around) };
}

export function stepWithin(selection: Query, by: 1 | -1): void {
  const step = lastStep.then(async () => {
    const { page, at } = await neighbours(selection);
    const next = page.items[at + by];
    if (store.state.openId === undefined) return;
    if (at < 0) notices.show("This file is not among the list's slides. Go back to the list.", "warn", "walk");
    else if (next) openWithin(selection, next.material.id);
  });
  lastStep = step.catch(() => undefined);
  attempt(() => step);
}

export interface Place {
  /** From 0. */
  position: number;
  total: number;
  previous: string | undefined;
  next: string | undefined;
}

async function placeIn(selection: Query): Promise<Place | null> {
  const { page, at } = await neighbours(selection);
  if (at < 0) return null;
  const idAt = (index: number): string | undefined => page.items[index]?.material.id;
  return { position: page.offset + at, total: page.slides, previous: idAt(at - 1), next: idAt(at + 1) };
}

/** Where the open slide was when it was opened, or null if it is not in the list. `last` may be an earlier slide's. */
export function usePlaceInList(): { value: Place | null | undefined; last: Place | null | undefined } {
  const selection = currentWalk()?.selection;
  return useLoad(() => selection && placeIn(selection), [store.state.openId, JSON.stringify(selection)]);
}
