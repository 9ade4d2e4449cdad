// Lengths, areas and angles of annotations.

import { count, length, plural } from "../../format.ts";
import type { PixelSize } from "../../pixels/scale.ts";
import { type Annotation, ARROWHEAD, SHAPE } from "../../shapes/annotation.ts";
import { distance, edgesOf, isArea, isPoints, mapPoints, pathsOf } from "../../shapes/geometry.ts";
import type { Point } from "../../shapes/point.ts";

export type Kind = "Point" | "Length" | "Angle" | "Arrow" | "Region";

export function kindOf({ geometry, properties }: Annotation): Kind {
  if (isPoints(geometry)) return "Point";
  if (isArea(geometry)) return "Region";
  if (geometry.type === "LineString" && properties.metadata?.[ARROWHEAD]) return "Arrow";
  const hasCorner = geometry.type === "LineString" && geometry.coordinates.length === 3;
  return hasCorner && properties.metadata?.[SHAPE] === "angle" ? "Angle" : "Length";
}

/** Returns a number of points, degrees, µm or µm². Without a pixel size, lengths and areas are in pixels. */
export function measure(annotation: Annotation, [across, down]: PixelSize = [1, 1]): number {
  const geometry = mapPoints(annotation.geometry, ([x, y]) => [x * across, y * down]);
  if (geometry.type === "Polygon") return polygonArea(geometry.coordinates);
  if (geometry.type === "MultiPolygon") return sum(geometry.coordinates.map(polygonArea));
  const paths = pathsOf(geometry);
  if (isPoints(geometry)) return paths.length;
  if (kindOf(annotation) === "Angle") return angle(...(paths[0] as [Point, Point, Point]));
  return sum(paths.flatMap(edgesOf).map((edge) => distance(...edge)));
}

/** Empty for a single point and an arrow. */
export function measureText(annotation: Annotation, pixel: PixelSize | undefined): string {
  const value = measure(annotation, pixel);
  switch (kindOf(annotation)) {
    case "Point":
      return value === 1 ? "" : plural(value, "point");
    case "Arrow":
      return "";
    case "Angle":
      return `${value.toFixed(1)}°`;
    case "Length":
      return pixel ? length(value) : `${count(value)} px`;
    case "Region":
      if (!pixel) return `${count(value)} px²`;
      return value >= 1e5 ? `${digits(value / 1e6)} mm²` : `${digits(value)} µm²`;
  }
}

export function digits(value: number): string {
  return value >= 100 ? count(value) : String(Number(value.toPrecision(3)));
}

function polygonArea(rings: Point[][]): number {
  const [outer = 0, ...holes] = rings.map((ring) => Math.abs(sum(edgesOf(ring).map(([a, b]) => a[0] * b[1] - b[0] * a[1]))) / 2);
  return outer - sum(holes);
}

function angle(first: Point, [x, y]: Point, last: Point): number {
  const radians = Math.abs(Math.atan2(first[1] - y, first[0] - x) - Math.atan2(last[1] - y, last[0] - x));
  return (Math.min(radians, 2 * Math.PI - radians) * 180) / Math.PI;
}

function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
