// Draws annotations, their captions and their handles on a canvas.
//
// Annotorious is not used: it is large, and its WebGL is slow without a graphics card.

import type { PixelSize } from "../../pixels/scale.ts";
import type { Point } from "../../shapes/point.ts";
import type { Transform } from "../slide/slide_viewer.ts";
import { type Annotation, ARROWHEAD, type Geometry } from "../../shapes/annotation.ts";
import { handlesOf } from "./drawing_tools.ts";
import { isPoints, pathsOf } from "../../shapes/geometry.ts";
import { kindOf, measureText } from "./measure.ts";
import { type Entry, extentOf } from "./spatial_index.ts";

/** In screen pixels: smaller shapes are dots, and have no caption. */
export const OUTLINE_MIN_PX = 4;
const CAPTION_MIN_PX = 24;
const HANDLE_GAP_PX = 14;
const BARB_PX = 16;
const CAPTION_LENGTH_MAX = 40;

export class Painter {
  private readonly zoom: number;
  private colour = "";

  constructor(
    private readonly context: CanvasRenderingContext2D,
    readonly transform: Transform,
    private readonly pixel: PixelSize | undefined,
  ) {
    this.zoom = Math.hypot(transform[0], transform[1]);
    context.lineJoin = "round";
    context.font = "600 12.5px system-ui, sans-serif";
  }

  /** For views with many annotations. Lines of one device pixel are several times quicker to draw than wider ones. */
  thin(entry: Entry): void {
    this.setColour(entry.colour);
    const { geometry, nucleusGeometry } = entry.annotation;
    if (extentOf(entry) * this.zoom < OUTLINE_MIN_PX) {
      const [x, y] = this.onScreen([(entry.minX + entry.maxX) / 2, (entry.minY + entry.maxY) / 2]);
      const side = isPoints(geometry) ? 4 : 2;
      this.context.fillRect(Math.round(x - side / 2), Math.round(y - side / 2), side, side);
      return;
    }
    this.trace(geometry, nucleusGeometry);
    this.stroke(entry.colour, 1 / devicePixelRatio);
  }

  /** The white edge keeps the annotation visible on tissue of its own colour. */
  bold({ annotation, colour }: Entry, width = 2): void {
    this.trace(annotation.geometry, annotation.nucleusGeometry);
    if (kindOf(annotation) === "Arrow") this.traceArrowheads(annotation);
    this.stroke("#ffffff", width + 2);
    this.stroke(colour, width);
    if (isPoints(annotation.geometry)) this.context.fill();
  }

  caption(entry: Entry, always = false): void {
    const { annotation } = entry;
    const small = !isPoints(annotation.geometry) && extentOf(entry) * this.zoom < CAPTION_MIN_PX;
    if (!always && (small || annotation.properties.objectType !== "annotation")) return;
    const text = [annotation.properties.name?.slice(0, CAPTION_LENGTH_MAX), !annotation.properties.isSimplified && measureText(annotation, this.pixel)].filter(Boolean).join(" · ");
    if (text === "") return;
    const corners = pathsOf(annotation.geometry).flat().map((point) => this.onScreen(point));
    const top = corners.reduce((least, [, y]) => Math.min(least, y), Infinity);
    const highest = corners.filter(([, y]) => y < top + 1).map(([x]) => x).sort((a, b) => a - b);
    const { width } = this.context.measureText(text);
    const left = Math.round(((highest[0] ?? 0) + (highest.at(-1) ?? 0) - width) / 2);
    this.setColour("#1e1a29");
    this.context.fillRect(left - 6, Math.round(top) - 30, width + 12, 20);
    this.setColour("#ffffff");
    this.context.fillText(text, left, Math.round(top) - 15);
  }

  handles({ annotation }: Entry): void {
    if (isPoints(annotation.geometry)) return;
    let [lastX, lastY] = [Infinity, Infinity];
    for (const [x, y] of handlesOf(annotation.geometry).map((point) => this.onScreen(point))) {
      if (Math.hypot(x - lastX, y - lastY) < HANDLE_GAP_PX) continue;
      [lastX, lastY] = [x, y];
      this.setColour("#1e1a29");
      this.context.fillRect(x - 4, y - 4, 8, 8);
      this.setColour("#ffffff");
      this.context.fillRect(x - 3, y - 3, 6, 6);
    }
  }

  private trace(geometry: Geometry, nucleus: Geometry | undefined): void {
    const { context } = this;
    context.beginPath();
    for (const path of nucleus ? [...pathsOf(geometry), ...pathsOf(nucleus)] : pathsOf(geometry)) {
      let [lastX, lastY] = this.onScreen(path[0] as Point);
      context.moveTo(path.length === 1 ? lastX + 4 : lastX, lastY);
      if (path.length === 1) context.arc(lastX, lastY, 4, 0, 2 * Math.PI);
      for (let i = 1; i < path.length; i += 1) {
        const [x, y] = this.onScreen(path[i] as Point);
        if (i < path.length - 1 && Math.abs(x - lastX) + Math.abs(y - lastY) < 1.5) continue;
        context.lineTo((lastX = x), (lastY = y));
      }
    }
  }

  private traceArrowheads({ geometry, properties }: Annotation): void {
    const path = pathsOf(geometry).flat().map((point) => this.onScreen(point));
    for (const end of String(properties.metadata?.[ARROWHEAD]).slice(0, 2)) {
      const [[x, y], [fromX, fromY]] = (end === "<" ? path : path.toReversed()) as [Point, Point];
      for (const angle of [-0.45, 0.45].map((turn) => Math.atan2(fromY - y, fromX - x) + turn)) {
        this.context.moveTo(x, y);
        this.context.lineTo(x + BARB_PX * Math.cos(angle), y + BARB_PX * Math.sin(angle));
      }
    }
  }

  private stroke(colour: string, width: number): void {
    this.setColour(colour);
    this.context.lineWidth = width;
    this.context.stroke();
  }

  private setColour(colour: string): void {
    if (colour !== this.colour) this.context.fillStyle = this.context.strokeStyle = this.colour = colour;
  }

  private onScreen(point: Point): Point {
    const t = this.transform;
    return [t[0] * point[0] + t[2] * point[1] + t[4], t[1] * point[0] + t[3] * point[1] + t[5]];
  }
}
