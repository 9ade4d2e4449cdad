// Finds annotations by position.

import RBush, { type BBox } from "rbush";
import { boundsOf, isInside, isOnOutline } from "../../shapes/geometry.ts";
import { type Annotation, colourOf } from "../../shapes/annotation.ts";
import type { Point } from "../../shapes/point.ts";

/** Beyond this, building a new tree is quicker than removing entries. */
const REMOVALS_MAX = 2_000;

export interface Entry extends BBox {
  annotation: Annotation;
  colour: string;
}

export function entryOf(annotation: Annotation): Entry {
  const { minX, minY, maxX, maxY } = boundsOf(annotation.geometry);
  return { minX, minY, maxX, maxY, annotation, colour: colourOf(annotation) };
}

export function extentOf(box: BBox): number {
  return Math.max(box.maxX - box.minX, box.maxY - box.minY);
}

export class SpatialIndex {
  private readonly tree = new RBush<Entry>();
  private readonly entries = new Map<string, Entry>();

  within(box: BBox): Entry[] {
    return this.tree.search(box);
  }

  /** The smallest annotation at the point, so that annotations inside a region can be selected. */
  at(point: Point, tolerance: number): Annotation | undefined {
    const [x, y] = point;
    return this.within({ minX: x - tolerance, minY: y - tolerance, maxX: x + tolerance, maxY: y + tolerance })
      .sort((a, b) => extentOf(a) - extentOf(b))
      .find(({ annotation }) => isInside(annotation.geometry, point) || isOnOutline(annotation.geometry, point, tolerance))?.annotation;
  }

  update(put: readonly Annotation[], deleted: readonly string[]): void {
    const removed = [...deleted, ...put.map(({ id }) => id)].flatMap((id) => this.entries.get(id) ?? []);
    const added = put.map(entryOf);
    for (const id of deleted) this.entries.delete(id);
    for (const entry of added) this.entries.set(entry.annotation.id, entry);
    if (removed.length > REMOVALS_MAX) {
      this.tree.clear().load([...this.entries.values()]);
      return;
    }
    for (const entry of removed) this.tree.remove(entry);
    this.tree.load(added);
  }
}
