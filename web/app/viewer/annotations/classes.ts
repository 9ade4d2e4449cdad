// Counts annotations by class, and gives new classes a colour.

import { fromHex, toHex } from "../../pixels/adjustment.ts";
import { isPoints, pathsOf } from "../../shapes/geometry.ts";
import { type Annotation, CLASS_COLOURS, classColour, type Classification, classOf } from "../../shapes/annotation.ts";

export interface ClassCount {
  name: string;
  classification: Classification | undefined;
  points: number;
  /** Lines and regions. */
  shapes: number;
}

export function countByClass(annotations: readonly Annotation[]): ClassCount[] {
  const counts = new Map<string, ClassCount>();
  for (const annotation of annotations) {
    const name = classOf(annotation);
    let row = counts.get(name);
    if (!row) counts.set(name, (row = { name, classification: annotation.properties.classification, points: 0, shapes: 0 }));
    if (isPoints(annotation.geometry)) row.points += pathsOf(annotation.geometry).length;
    else row.shapes += 1;
  }
  return [...counts.values()];
}

/** Returns the annotations' class of this name in any letter case, or a new one with a colour that is still free. */
export function classNamed(typed: string, annotations: readonly Annotation[]): Classification | undefined {
  const name = typed.trim();
  if (name === "") return undefined;
  const known = countByClass(annotations);
  const used = new Set(known.map(({ classification }) => toHex(classColour(classification))));
  const own = toHex(classColour({ name }));
  const colour = [own, ...CLASS_COLOURS].find((candidate) => !used.has(candidate)) ?? own;
  return known.find((row) => row.name.toLowerCase() === name.toLowerCase())?.classification ?? { name, color: fromHex(colour) };
}
