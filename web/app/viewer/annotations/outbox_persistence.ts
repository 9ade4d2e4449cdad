// Keeps unsent edits in the tab while the page loads again, as it does when a login ends.

import type { Edit } from "./outbox.ts";

export interface Unsent {
  slides: [id: string, edits: Edit[]][];
  /** The number of edits that did not fit into the browser's storage. */
  lost: number;
}

type TabStorage = Pick<Storage, "getItem" | "setItem" | "removeItem">;

const KEY = "edits";
const countEdits = (slides: Unsent["slides"]): number => slides.reduce((total, [, edits]) => total + edits.length, 0);

export function keepUnsent(all: Unsent["slides"], storage: TabStorage): void {
  storage.removeItem(KEY);
  const total = countEdits(all);
  if (total === 0) return;
  for (let limit = total; ; limit >>= 1) {
    const slides: Unsent["slides"] = limit === 0 ? [] : all.map(([id, edits]) => [id, edits.slice(-limit)]);
    try {
      return storage.setItem(KEY, JSON.stringify({ slides, lost: total - countEdits(slides) }));
    } catch {
      if (limit === 0) return;
    }
  }
}

export function takeUnsent(storage: TabStorage): Unsent {
  const text = storage.getItem(KEY);
  storage.removeItem(KEY);
  return text === null ? { slides: [], lost: 0 } : (JSON.parse(text) as Unsent);
}
