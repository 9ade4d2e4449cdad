// Keeps many small shapes in typed arrays, grouped by place, size and colour, and draws them.

import type { BBox } from "rbush";
import { createContext } from "../../pixels/canvas_helpers.ts";
import type { Point } from "../../shapes/point.ts";
import type { Transform } from "../slide/slide_viewer.ts";
import { type Annotation, classColour } from "../../shapes/annotation.ts";
import { boundsOf, pathsOf } from "../../shapes/geometry.ts";
import { OUTLINE_MIN_PX } from "./painter.ts";

/** In pixels of level 0: the side of a group's square, and the largest shape that is packed. */
const GROUP_SIDE = 1024;
/** Dots drawn between two looks at the clock. */
const DOTS_PER_STEP = 100_000;

class Floats {
  values = new Float32Array(16);
  length = 0;

  push(first: number, second: number): void {
    if (this.length === this.values.length) {
      const larger = new Float32Array(2 * this.length);
      larger.set(this.values);
      this.values = larger;
    }
    this.values[this.length++] = first;
    this.values[this.length++] = second;
  }
}

interface Group {
  /** The corner of its square. Coordinates are relative to it, which keeps them exact in 32 bits. */
  left: number;
  top: number;
  /** No shape is larger. 0 for points. */
  extent: number;
  /** As `0xBBGGRR`. */
  colour: number;
  centres: Floats;
  /** Pairs of x and y. Each path ends with a pair of NaN. */
  outlines: Floats;
}

export class PackedShapes {
  private readonly groups = new Map<string, Group>();

  /** Returns false, and adds nothing, if the shape is too large or has a name to show. */
  add({ geometry, nucleusGeometry, properties }: Annotation): boolean {
    const { minX, minY, maxX, maxY } = boundsOf(geometry);
    const size = Math.max(maxX - minX, maxY - minY);
    if (size > GROUP_SIDE || geometry.type === "MultiPoint" || (properties.name && properties.objectType === "annotation")) return false;
    const [x, y] = [(minX + maxX) / 2, (minY + maxY) / 2];
    const [left, top] = [Math.floor(x / GROUP_SIDE) * GROUP_SIDE, Math.floor(y / GROUP_SIDE) * GROUP_SIDE];
    const [red, green, blue] = properties.color ?? classColour(properties.classification);
    const [colour, extent] = [(blue << 16) | (green << 8) | red, size && 2 ** Math.ceil(Math.log2(size))];
    const key = `${left} ${top} ${extent} ${colour}`;
    let group = this.groups.get(key);
    if (!group) this.groups.set(key, (group = { left, top, extent, colour, centres: new Floats(), outlines: new Floats() }));
    group.centres.push(x - left, y - top);
    for (const path of size === 0 ? [] : [...pathsOf(geometry), ...(nucleusGeometry ? pathsOf(nucleusGeometry) : [])]) {
      for (const point of path) group.outlines.push(point[0] - left, point[1] - top);
      group.outlines.push(NaN, NaN);
    }
    return true;
  }

  /** Draws the shapes in `box` onto a screen of `size`, and pauses now and then. */
  *paint(context: CanvasRenderingContext2D, transform: Transform, box: BBox, size: { x: number; y: number }): Generator<void, void> {
    const zoom = Math.hypot(transform[0], transform[1]);
    let [dots, drawn] = [undefined as ImageData | undefined, 0];
    for (const group of this.groups.values()) {
      const { left, top, extent } = group;
      if (left - extent > box.maxX || top - extent > box.maxY || left + GROUP_SIDE + extent < box.minX || top + GROUP_SIDE + extent < box.minY) continue;
      // `extent` is up to twice the size of the shapes.
      if (extent * zoom >= 2 * OUTLINE_MIN_PX) {
        drawOutlines(context, group, transform);
        yield;
        continue;
      }
      dots ??= new ImageData(Math.ceil(size.x) || 1, Math.ceil(size.y) || 1);
      drawDots(dots, group, transform, extent === 0 && zoom > 0.25 ? 4 : 2);
      drawn += group.centres.length / 2;
      if (drawn < DOTS_PER_STEP) continue;
      drawn = 0;
      yield;
    }
    if (!dots) return;
    const picture = createContext(dots.width, dots.height, { willReadFrequently: true });
    picture.putImageData(dots, 0, 0);
    context.drawImage(picture.canvas, 0, 0);
  }
}

function originOnScreen({ left, top }: Group, [a, b, c, d, e, f]: Transform): Point {
  return [a * left + c * top + e, b * left + d * top + f];
}

function drawOutlines(context: CanvasRenderingContext2D, group: Group, transform: Transform): void {
  const [[a, b, c, d], [e, f], { values, length }] = [transform, originOnScreen(group, transform), group.outlines];
  const { colour } = group;
  context.strokeStyle = `rgb(${colour & 255} ${(colour >> 8) & 255} ${colour >> 16})`;
  context.lineWidth = 1 / devicePixelRatio;
  context.beginPath();
  let starts = true;
  for (let at = 0; at < length; at += 2) {
    const x = values[at] as number;
    const y = values[at + 1] as number;
    // The canvas ignores a point of NaN.
    if (starts) context.moveTo(a * x + c * y + e, b * x + d * y + f);
    else context.lineTo(a * x + c * y + e, b * x + d * y + f);
    starts = Number.isNaN(x);
  }
  context.stroke();
}

/** Writes pixels directly: a call to the canvas for each dot would take a second for a million. */
function drawDots({ data, width, height }: ImageData, group: Group, transform: Transform, side: number): void {
  const [[a, b, c, d], [e, f], { values, length }] = [transform, originOnScreen(group, transform), group.centres];
  const [pixels, opaque] = [new Uint32Array(data.buffer), 0xff000000 | group.colour];
  for (let at = 0; at < length; at += 2) {
    const x = values[at] as number;
    const y = values[at + 1] as number;
    const left = Math.round(a * x + c * y + e - side / 2);
    const top = Math.round(b * x + d * y + f - side / 2);
    if (left < 0 || top < 0 || left + side > width || top + side > height) continue;
    for (let row = top; row < top + side; row += 1) {
      for (let column = left; column < left + side; column += 1) pixels[row * width + column] = opaque;
    }
  }
}
