// Counts marks by class, and gives new classes a colour.

import { fromHex, toHex } from "../../pixels/adjustment.ts";
import { isPoints, pathsOf } from "./geometry.ts";
import { type Classification, type Mark, classOf } from "./mark.ts";

const COLOURS = ["#e02020", "#0a64ff", "#f2b800", "#00b8d4", "#ff7a00", "#64c800", "#101014", "#8a5a2b"];

export interface ClassCount {
  name: string;
  classification: Classification | undefined;
  points: number;
  /** Lines and regions. */
  shapes: number;
}

export function countByClass(marks: readonly Mark[]): ClassCount[] {
  const counts = new Map<string, ClassCount>();
  for (const mark of marks) {
    const name = classOf(mark);
    let row = counts.get(name);
    if (!row) counts.set(name, (row = { name, classification: mark.properties.classification, points: 0, shapes: 0 }));
    if (isPoints(mark.geometry)) row.points += pathsOf(mark.geometry).length;
    else row.shapes += 1;
  }
  return [...counts.values()];
}

/** Returns the marks' class of this name in any letter case, or a new one with a colour that is still free. */
export function classNamed(typed: string, marks: readonly Mark[]): Classification | undefined {
  const name = typed.trim();
  if (name === "") return undefined;
  const known = countByClass(marks);
  const used = new Set(known.map(({ classification }) => classification?.color && toHex(classification.color)));
  const colour = COLOURS.find((candidate) => !used.has(candidate)) ?? COLOURS[known.length % COLOURS.length] ?? "";
  return known.find((row) => row.name.toLowerCase() === name.toLowerCase())?.classification ?? { name, color: fromHex(colour) };
}
