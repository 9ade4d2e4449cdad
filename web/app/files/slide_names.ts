// Derives a slide's sort order from its name.

import type { Material } from "../api/types.ts";

export const COLLATOR = new Intl.Collator("en", { numeric: true, sensitivity: "base" });

/** Puts B2 before B10 and a block's H&E before its other stains, whatever the separators and letter case. */
export function inNaturalOrder<T extends { material: Pick<Material, "name" | "id"> }>(slides: readonly T[]): T[] {
  const keyed = slides.map((slide) => ({ slide, key: words(slide.material.name).join(" ").replace(/ H ?ES?\b/i, " 0") }));
  keyed.sort((a, b) => COLLATOR.compare(a.key, b.key) || COLLATOR.compare(a.slide.material.id, b.slide.material.id));
  return keyed.map(({ slide }) => slide);
}

/** Without the file's extension. */
function words(name: string): string[] {
  return name.replace(/(\.mrxs)?\.[a-z]+$/i, "").match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
}
