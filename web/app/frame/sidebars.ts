// Decides which panels are beside the slide. An open tool takes the place of the others.

import { signal } from "@preact/signals";
import { store } from "../services.ts";

export type Side = "list" | "side";

/** Below this width the sidebars overlap the slide. Must match the style sheet. */
const narrow = matchMedia("(max-width: 1100px)");
const wanted = signal({ list: !narrow.matches, side: !narrow.matches });
narrow.addEventListener("change", () => (wanted.value = { list: !narrow.matches, side: !narrow.matches }));

/** The key of the tool whose panel is open. */
export const openTool = signal<string | undefined>(undefined);

export function isSideShown(side: Side): boolean {
  return wanted.value[side] && !(openTool.value && store.state.openId && !store.state.problem);
}

export function showSide(side: Side, isShown = !isSideShown(side)): void {
  wanted.value = { ...wanted.value, [side]: isShown };
  if (isShown) openTool.value = undefined;
}

export function closeDrawers(): void {
  if (narrow.matches) wanted.value = { list: false, side: false };
}
