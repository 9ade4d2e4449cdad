// New names for many files.

import { inputProblem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";

/** `find` is plain text, and is replaced first. The extension is kept. */
export function namesByPattern(files: { material: Pick<Material, "name">; case_name?: string; stain?: string }[], pattern: string, find: string, replacement: string): string[] {
  return files.map(({ material, case_name: number, stain }, at) => {
    const [, stem = "", extension = ""] = /^(.+?)((?:\.(?:ome|tar|mrxs|vsi|vms|vmu|tiff?))*\.[a-z][a-z0-9]{1,6}(?<!\.[a-z]\d+))?$/is.exec(material.name.normalize()) ?? [];
    const parts = { name: find ? stem.split(find.normalize()).join(replacement) : stem, n: String(at + 1), case: number, stain: stain || undefined };
    const fill = (whole: string, part: string): string => {
      const value = new Map(Object.entries(parts)).get(part.toLowerCase());
      if (value === undefined) throw inputProblem("Pattern", `${material.name} has no ${whole}`, "Change the pattern, or leave out this file.");
      return value;
    };
    const name = pattern.replace(/\{(\w*)\}/g, fill).trim();
    return name.toLowerCase().endsWith(extension.toLowerCase()) ? name : name + extension;
  });
}
