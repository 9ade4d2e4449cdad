// Derives a slide's sort order and stain from its name.

import type { Material } from "../api/types.ts";

const COLLATOR = new Intl.Collator("en", { numeric: true, sensitivity: "base" });

/** Puts B2 before B10 and a block's H&E before its other stains, whatever the separators and letter case. */
export function inNaturalOrder<T extends { material: Pick<Material, "name" | "id"> }>(slides: readonly T[]): T[] {
  const keyed = slides.map((slide) => ({ slide, key: words(slide.material.name).join(" ").replace(/ H ?ES?\b/i, " 0") }));
  keyed.sort((a, b) => COLLATOR.compare(a.key, b.key) || COLLATOR.compare(a.slide.material.id, b.slide.material.id));
  return keyed.map(({ slide }) => slide);
}

const STAINS = `
  H&E, HES, PAS, PAS-D, AB-PAS, Giemsa, Gram, GMS, Grocott, EvG, Masson, Trichrome, Reticulin, Congo red, Alcian blue,
  Perls, Ziehl-Neelsen, Pap, Ki-67, MIB-1, HER2, ER, PR, PD-L1, p16, p40, p53, p63, S100, SOX10, Melan-A, HMB-45, TTF-1,
  GATA3, PAX8, CDX2, AE1/AE3, CK5/6, CK8/18, SMA, Desmin, Vimentin, Synaptophysin, Chromogranin, E-cadherin, AMACR, BCL2,
  BCL6, MLH1, MSH2, MSH6, PMS2
`.split(",").map((stain) => stain.trim());
const STAIN_BY_LETTERS = new Map(STAINS.map((stain) => [words(stain).join("").toUpperCase(), stain]));

/** The metadata entry `stain`, or else the last known stain in the name. */
export function stainOf({ name, metadata = {} }: Pick<Material, "name" | "metadata">): string | undefined {
  const stated = Object.entries(metadata).find(([key]) => key.toLowerCase() === "stain")?.[1]?.trim();
  if (stated) return stated;
  const all = words(name.toUpperCase());
  // Parts of case numbers can look like stains: the first of several words, as in S100 B1, or the PR of 26-PR-1202.
  const parts = all.length > 1 ? all.slice(1) : all;
  for (let at = parts.length - 1; at >= 0; at -= 1) {
    if (/^[EP]R \d{3}/.test(parts.slice(at).join(" "))) continue;
    const word = parts[at] ?? "";
    const stain = STAIN_BY_LETTERS.get((parts[at - 1] ?? "") + word) ?? STAIN_BY_LETTERS.get(word);
    if (stain) return stain;
    if (/^C[DK]\d{1,3}A?$/.test(word)) return word.replace("A", "a");
  }
  return undefined;
}

/** Without the file's extension. */
function words(name: string): string[] {
  return name.replace(/(\.mrxs)?\.[a-z]+$/i, "").match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
}
