// Finds marks by position.

import RBush, { type BBox } from "rbush";
import type { Point } from "../position.ts";
import { boundsOf, isInside, isOnOutline } from "./geometry.ts";
import { type Mark, colourOf } from "./mark.ts";
import type { MarkChange, MarkModel } from "./model.ts";

/** Beyond this, building a new tree is quicker than removing entries. */
const REMOVALS_MAX = 2_000;

export interface Entry extends BBox {
  mark: Mark;
  colour: string;
}

export function entryOf(mark: Mark): Entry {
  const { minX, minY, maxX, maxY } = boundsOf(mark.geometry);
  return { minX, minY, maxX, maxY, mark, colour: colourOf(mark) };
}

export function extentOf(box: BBox): number {
  return Math.max(box.maxX - box.minX, box.maxY - box.minY);
}

export class SpatialIndex {
  private readonly tree = new RBush<Entry>();
  private readonly entries = new Map<string, Entry>();

  constructor(model: MarkModel) {
    model.onChange((change) => this.update(change));
  }

  within(box: BBox): Entry[] {
    return this.tree.search(box);
  }

  /** The smallest mark at the point, so that marks inside a region can be selected. */
  at(point: Point, tolerance: number): Mark | undefined {
    const [x, y] = point;
    return this.within({ minX: x - tolerance, minY: y - tolerance, maxX: x + tolerance, maxY: y + tolerance })
      .sort((a, b) => extentOf(a) - extentOf(b))
      .find(({ mark }) => isInside(mark.geometry, point) || isOnOutline(mark.geometry, point, tolerance))?.mark;
  }

  private update(change: MarkChange): void {
    const removed = [...change.delete, ...change.put.map(({ id }) => id)].flatMap((id) => this.entries.get(id) ?? []);
    const added = change.put.map(entryOf);
    for (const id of change.delete) this.entries.delete(id);
    for (const entry of added) this.entries.set(entry.mark.id, entry);
    if (removed.length > REMOVALS_MAX) {
      this.tree.clear().load([...this.entries.values()]);
      return;
    }
    for (const entry of removed) this.tree.remove(entry);
    this.tree.load(added);
  }
}
