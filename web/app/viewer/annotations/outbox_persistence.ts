// Keeps unsent edits in the tab while the page loads again, as it does when a login ends.

import type { Edit } from "./outbox.ts";

export interface Unsent {
  slides: [id: string, edits: Edit[]][];
  /** The number of edits that did not fit into the browser's storage. */
  lost: number;
}

type TabStorage = Pick<Storage, "getItem" | "setItem" | "removeItem">;

const keyOf = (user: string): string => `microtome.unsent-annotations.${user}`;
const countEdits = (slides: Unsent["slides"]): number => slides.reduce((total, [, edits]) => total + edits.length, 0);

export function keepUnsent(user: string, all: Unsent["slides"], storage: TabStorage = sessionStorage): void {
  storage.removeItem(keyOf(user));
  const total = countEdits(all);
  if (total === 0) return;
  for (let limit = total; ; limit >>= 1) {
    const slides: Unsent["slides"] = limit === 0 ? [] : all.map(([id, edits]) => [id, edits.slice(-limit)]);
    try {
      return storage.setItem(keyOf(user), JSON.stringify({ slides, lost: total - countEdits(slides) }));
    } catch {
      if (limit === 0) return;
    }
  }
}

export function takeUnsent(user: string, storage: TabStorage = sessionStorage): Unsent {
  const text = storage.getItem(keyOf(user));
  storage.removeItem(keyOf(user));
  return text === null ? { slides: [], lost: 0 } : (JSON.parse(text) as Unsent);
}
