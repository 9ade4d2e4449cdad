// Bounds, hit tests and changes of geometries.

import type { BBox } from "rbush";
import type { Geometry } from "./annotation.ts";
import type { Point } from "./point.ts";

export function isArea({ type }: Geometry): boolean {
  return type === "Polygon" || type === "MultiPolygon";
}

export function isPoints({ type }: Geometry): boolean {
  return type === "Point" || type === "MultiPoint";
}

/** All rings or lines. A point is a path of one. */
export function pathsOf(geometry: Geometry): Point[][] {
  switch (geometry.type) {
    case "Point":
      return [[geometry.coordinates]];
    case "MultiPoint":
      return geometry.coordinates.map((point) => [point]);
    case "LineString":
      return [geometry.coordinates];
    case "MultiPolygon":
      return geometry.coordinates.flat();
    default:
      return geometry.coordinates;
  }
}

export function edgesOf(path: Point[]): [Point, Point][] {
  return path.map((point, index) => [path[index - 1] ?? point, point]);
}

export function boundsOf(geometry: Geometry): BBox {
  const box = { minX: Infinity, minY: Infinity, maxX: -Infinity, maxY: -Infinity };
  for (const path of pathsOf(geometry)) {
    for (const point of path) {
      box.minX = Math.min(box.minX, point[0]);
      box.minY = Math.min(box.minY, point[1]);
      box.maxX = Math.max(box.maxX, point[0]);
      box.maxY = Math.max(box.maxY, point[1]);
    }
  }
  return box;
}

export function distance(a: Point, b: Point): number {
  return Math.hypot(a[0] - b[0], a[1] - b[1]);
}

export function isOnOutline(geometry: Geometry, at: Point, tolerance: number): boolean {
  return pathsOf(geometry).flatMap(edgesOf).some(([[x, y], end]) => {
    const [dx, dy] = [end[0] - x, end[1] - y];
    const along = Math.min(1, Math.max(0, ((at[0] - x) * dx + (at[1] - y) * dy) / (dx * dx + dy * dy || 1)));
    return distance(at, [x + along * dx, y + along * dy]) <= tolerance;
  });
}

/** Holes are outside. */
export function isInside(geometry: Geometry, [x, y]: Point): boolean {
  if (!isArea(geometry)) return false;
  const crosses = ([[ax, ay], [bx, by]]: [Point, Point]): boolean => ay > y !== by > y && x < ax + ((y - ay) / (by - ay)) * (bx - ax);
  return pathsOf(geometry).flatMap(edgesOf).filter(crosses).length % 2 === 1;
}

export function mapPoints(geometry: Geometry, change: (point: Point) => Point): Geometry {
  const map = (nested: unknown[]): unknown => (typeof nested[0] === "number" ? change(nested as Point) : (nested as unknown[][]).map(map));
  return { ...geometry, coordinates: map(geometry.coordinates) } as Geometry;
}

/** Rounds as the server does, so that 0.1 comes back as 0.1. */
export function shifted(geometry: Geometry, [across, down]: Point): Geometry {
  return mapPoints(geometry, ([x, y, ...rest]) => [Math.round((x + across) * 1e8) / 1e8, Math.round((y + down) * 1e8) / 1e8, ...rest]);
}
