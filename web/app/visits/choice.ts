// Chooses and orders the slides that a visitor sees. It knows only their shown paths, so it cannot tell anything hidden.

import type { VisitedSlide } from "../api/visit.ts";
import { COLLATOR } from "../files/slide_names.ts";

export interface Choice {
  /** Empty, or ends with a slash. */
  folder: string;
  words: string;
}

/** Puts M2 before M10. */
export function ordered(slides: Iterable<VisitedSlide>): VisitedSlide[] {
  return [...slides].sort((one, other) => COLLATOR.compare(one.path, other.path));
}

/** The slides in the folder and below it whose paths have all the words. */
export function choose(slides: readonly VisitedSlide[], { folder, words }: Choice): VisitedSlide[] {
  const wanted = folded(words).split(/\s+/);
  const isChosen = ({ path }: VisitedSlide): boolean => {
    if (!path.normalize().startsWith(folder.normalize())) return false;
    const text = folded(path);
    return wanted.every((word) => text.includes(word));
  };
  return slides.filter(isChosen);
}

/** The folders directly in `folder`, each with the number of these slides that are in or below it. */
export function subfolders(slides: readonly VisitedSlide[], folder: string): Map<string, number> {
  const counts = new Map<string, number>();
  const start = folder.normalize().length;
  for (const { path } of slides) {
    const rest = path.normalize().slice(start);
    const end = rest.indexOf("/");
    if (end < 0) continue;
    const name = rest.slice(0, end);
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return counts;
}

function folded(text: string): string {
  return text.normalize().toLowerCase();
}
