// The drawing tools, and the geometries that they make and change.

import { union } from "polyclip-ts";
import { boundsOf, distance, isArea, isPoints, mapPoints, pathsOf } from "../../shapes/geometry.ts";
import type { Geometry } from "../../shapes/annotation.ts";
import type { Point } from "../../shapes/point.ts";

/** `points` is the number of clicks that complete the shape. */
export const TOOLS = {
  select: { key: "", label: "Select and move", points: 0, instruction: "" },
  length: { key: "D", label: "Measure a length", points: 2, instruction: "Drag, or click both ends." },
  angle: { key: "", label: "Measure an angle", points: 3, instruction: "Click one arm, the corner, then the other arm." },
  rectangle: { key: "Q", label: "Draw a rectangle", points: 2, instruction: "Drag, or click two opposite corners." },
  ellipse: { key: "", label: "Draw an ellipse", points: 2, instruction: "Drag, or click two opposite corners." },
  region: { key: "O", label: "Outline a region", points: Infinity, instruction: "Drag around it, or click its corners, the last one twice." },
  arrow: { key: "W", label: "Draw an arrow", points: 2, instruction: "Drag towards what it points at, or click its tail and its tip." },
  point: { key: "P", label: "Count points", points: 1, instruction: "Click each object to count it." },
} as const;

export type Tool = keyof typeof TOOLS;

/** The polygon's area is within 0.05 % of the ellipse's. */
const ELLIPSE_CORNERS = 128;

/** Rectangles and ellipses are upright in a view that is rotated by `degrees`. */
export function shapeOf(tool: Tool, points: Point[], degrees: number): Geometry {
  const [first = [0, 0], second] = points;
  if (!second) return { type: "Point", coordinates: first };
  if (tool === "region" && points.length > 2) return polygon(points);
  if (tool !== "rectangle" && tool !== "ellipse") return { type: "LineString", coordinates: points };
  const [cos, sin] = [Math.cos((degrees * Math.PI) / 180), Math.sin((degrees * Math.PI) / 180)];
  const [dx, dy] = [second[0] - first[0], second[1] - first[1]];
  const [width, height] = [dx * cos - dy * sin, dx * sin + dy * cos];
  const at = (u: number, v: number): Point => [first[0] + u * width * cos + v * height * sin, first[1] - u * width * sin + v * height * cos];
  if (tool === "rectangle") return polygon([first, at(1, 0), second, at(0, 1)]);
  const angles = Array.from({ length: ELLIPSE_CORNERS }, (_, index) => (2 * Math.PI * index) / ELLIPSE_CORNERS);
  const ellipse = polygon(angles.map((angle) => at((1 + Math.cos(angle)) / 2, (1 + Math.sin(angle)) / 2)));
  // QuPath rebuilds a flagged ellipse from its bounds, which is only right if it is upright on the slide.
  return degrees % 90 === 0 ? { ...ellipse, isEllipse: true } : ellipse;
}

/** The points that can be dragged. */
export function handlesOf(geometry: Geometry): Point[] {
  if (!geometry.isEllipse) return pathsOf(geometry).flat();
  const { minX, minY, maxX, maxY } = boundsOf(geometry);
  return [[minX, minY], [maxX, minY], [maxX, maxY], [minX, maxY]];
}

/** Upright rectangles and ellipses keep their form. */
export function moveHandle(geometry: Geometry, handle: Point, to: Point): Geometry {
  const { minX, minY, maxX, maxY } = boundsOf(geometry);
  const handles = handlesOf(geometry);
  const onCorners = handles.every(([x, y]) => (x === minX || x === maxX) && (y === minY || y === maxY));
  if (geometry.isEllipse || (isArea(geometry) && handles.length === 5 && onCorners)) {
    const opposite: Point = [minX + maxX - handle[0], minY + maxY - handle[1]];
    return { ...geometry, ...shapeOf(geometry.isEllipse ? "ellipse" : "rectangle", [opposite, to], 0) };
  }
  return mapPoints(geometry, (point) => (distance(point, handle) === 0 ? to : point));
}

/**
 * Rounds to QuPath's two decimals, and splits outlines that cross themselves, whose area would be wrong. Returns
 * undefined for a line without length or a region without area.
 */
export function finished(drawn: Geometry): Geometry | undefined {
  const geometry = mapPoints(drawn, ([x, y]) => [Math.round(x * 100) / 100, Math.round(y * 100) / 100]);
  if (geometry.type !== "Polygon" && geometry.type !== "MultiPolygon") {
    const { minX, minY, maxX, maxY } = boundsOf(geometry);
    return isPoints(geometry) || minX < maxX || minY < maxY ? geometry : undefined;
  }
  const parts = union(geometry.coordinates);
  if (parts.length > 1) return { ...geometry, type: "MultiPolygon", coordinates: parts };
  return parts[0] && { ...geometry, type: "Polygon", coordinates: parts[0] };
}

function polygon(corners: Point[]): Geometry {
  return { type: "Polygon", coordinates: [[...corners, ...corners.slice(0, 1)]] };
}
