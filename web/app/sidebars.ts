// Decides which panel is beside the slide. There is one at a time, and an open tool takes its place.

import { signal } from "@preact/signals";
import { isGuest, store, visit } from "./services.ts";

export type Side = "list" | "side";

const KEY = "microtome.sidebar";
const NONE = "none";

/** Below this width the sidebars overlap the slide. Must match the style sheet. */
const narrow = matchMedia("(max-width: 1100px)");
// The guest of a consultation has to see the question.
const wanted = signal(isGuest && !visit ? "list" : remembered());
narrow.addEventListener("change", () => (wanted.value = remembered()));

/** The key of the tool whose panel is open. */
export const openTool = signal<string | undefined>(undefined);

function remembered(): string {
  return narrow.matches ? NONE : (localStorage.getItem(KEY) ?? "list");
}

export function isSideShown(side: Side): boolean {
  return wanted.value === side && !(openTool.value && store.state.openId && !store.state.problem);
}

export function showSide(side: Side, isShown = !isSideShown(side)): void {
  wanted.value = isShown ? side : NONE;
  if (!narrow.matches) localStorage.setItem(KEY, wanted.value);
  if (isShown) openTool.value = undefined;
}

export function closeDrawers(): void {
  if (narrow.matches) wanted.value = NONE;
}
