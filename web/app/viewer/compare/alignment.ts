// How a place on the open slide maps to a compared slide: scaled, rotated, then shifted.

import type { SlideInfo } from "../../api/types.ts";
import type { Point } from "../../shapes/point.ts";
import type { Position } from "../slide/position_encoding.ts";

export interface Alignment {
  scale: number;
  /** Degrees clockwise. */
  rotation: number;
  /** Where the open slide's top left corner lies on the compared one. */
  x: number;
  y: number;
}

const SCALE_MAX = 1_000;
const SHIFT_MAX = 1e9;
/** In level-0 pixels. Closer points give no usable direction. */
const POINTS_APART_MIN = 10;

export function mapPoint({ scale, rotation, x, y }: Alignment, [across, down]: Point): Point {
  const [cos, sin] = [scale * Math.cos((rotation * Math.PI) / 180), scale * Math.sin((rotation * Math.PI) / 180)];
  return [x + across * cos - down * sin, y + across * sin + down * cos];
}

/** The alignment of this scale and rotation that maps `from` to `to`. */
export function through(from: Point, to: Point, scale: number, rotation: number): Alignment {
  const [x, y] = mapPoint({ scale, rotation, x: 0, y: 0 }, from);
  return { scale, rotation, x: to[0] - x, y: to[1] - y };
}

export function inverse({ scale, rotation, x, y }: Alignment): Alignment {
  return through([x, y], [0, 0], 1 / scale, -rotation);
}

/** The view that shows the same tissue in the same way. */
export function mapPosition(alignment: Alignment, position: Position): Position {
  const [x, y] = mapPoint(alignment, [position.x, position.y]);
  return { x, y, zoom: position.zoom / alignment.scale, rotation: position.rotation - alignment.rotation };
}

export function fromViews(from: Position, to: Position): Alignment {
  return through([from.x, from.y], [to.x, to.y], from.zoom / to.zoom, from.rotation - to.rotation);
}

/** Returns undefined if the points on either slide are too close together. */
export function fromPoints(from: [Point, Point], to: [Point, Point]): Alignment | undefined {
  const polar = ([[x1, y1], [x2, y2]]: [Point, Point]): Point => [Math.hypot(x2 - x1, y2 - y1), Math.atan2(y2 - y1, x2 - x1)];
  const [[fromLength, fromAngle], [toLength, toAngle]] = [polar(from), polar(to)];
  if (Math.min(fromLength, toLength) < POINTS_APART_MIN) return undefined;
  return through(from[0], to[0], toLength / fromLength, ((toAngle - fromAngle) * 180) / Math.PI);
}

/** The scale that gives both slides the same magnification, if both state their pixel size. */
export function physicalScale(from: SlideInfo, to: SlideInfo): number | undefined {
  return from.mpp_x && to.mpp_x ? from.mpp_x / to.mpp_x : undefined;
}

/** Until the user aligns them, the view's centre maps to the same relative place, which is never beside the slide. */
export function initialAlignment(from: SlideInfo, to: SlideInfo, { x, y }: Position): Alignment {
  const [across, down] = [to.width / from.width, to.height / from.height];
  return through([x, y], [x * across, y * down], physicalScale(from, to) ?? across, 0);
}

/** Precise to a pixel on slides of 200,000 pixels. */
export function formatAlignment({ scale, rotation, x, y }: Alignment): string {
  return [scale.toPrecision(7), rotation.toFixed(4), x.toFixed(1), y.toFixed(1)].map(Number).join(",");
}

export function parseAlignment(parts: string[]): Alignment | undefined {
  const [scale = NaN, rotation = NaN, x = NaN, y = NaN] = parts.map(Number.parseFloat);
  const usable = scale >= 1 / SCALE_MAX && scale <= SCALE_MAX && [rotation, x, y].every((value) => Math.abs(value) <= SHIFT_MAX);
  return usable ? { scale, rotation, x, y } : undefined;
}
