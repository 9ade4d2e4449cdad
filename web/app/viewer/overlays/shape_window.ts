// Decodes and draws what a node sends for a window of the slide. docs/reference/viewer.md describes the encoding.

import type { ShapeClass } from "../../api/generated.ts";
import { fromHex, type Rgb, toHex, unpackRgb } from "../../pixels/adjustment.ts";
import { createContext } from "../../pixels/canvas_helpers.ts";
import { type Annotation, CLASS_COLOURS, classColour, type Geometry } from "../../shapes/annotation.ts";
import type { Point } from "../../shapes/point.ts";
import type { Transform } from "../slide/slide_viewer.ts";

const STEPS_PER_PIXEL = 8;
const POINT = 0;
const LINE = 1;
const IS_WHOLE_ANNOTATION = 4;
/** Black would vanish on nuclei, and brown on DAB. */
const VISIBLE_COLOURS = [...CLASS_COLOURS.slice(0, 6), "#ff3df2", "#00ffa8"];

/** A class without a colour gets the one that its annotations have, unless that is dark or taken. */
export function coloursOf(classes: ShapeClass[]): Rgb[] {
  const taken = new Set(classes.flatMap(({ colour }) => (colour ? [toHex(colour as Rgb)] : [])));
  return classes.map(({ name, colour }, nth) => {
    if (colour || name === "") return (colour as Rgb | undefined) ?? classColour(undefined);
    const usual = toHex(classColour({ name }));
    const free = VISIBLE_COLOURS.filter((candidate) => !taken.has(candidate));
    const chosen = free.includes(usual)
      ? usual
      : (free.at(-1) ?? VISIBLE_COLOURS[nth % VISIBLE_COLOURS.length] ?? usual);
    taken.add(chosen);
    return fromHex(chosen);
  });
}

export class Dots {
  constructor(
    private readonly picture: HTMLCanvasElement,
    private readonly corner: Point,
    private readonly side: number,
  ) {}

  paint(context: CanvasRenderingContext2D, transform: Transform): void {
    context.save();
    context.transform(...transform);
    context.imageSmoothingEnabled = false;
    context.drawImage(this.picture, ...this.corner, this.picture.width * this.side, this.picture.height * this.side);
    context.restore();
  }
}

/** Read the dots first, and then the outlines. */
export class WindowDecoder {
  private at = 0;
  private outlines = 0;
  private x: number;
  private y: number;

  constructor(
    private readonly bytes: Uint8Array,
    private readonly window: { x: number; y: number; height: number },
    private readonly colours: Rgb[],
  ) {
    this.x = window.x * STEPS_PER_PIXEL;
    this.y = window.y * STEPS_PER_PIXEL;
  }

  dots(): Dots | undefined {
    const side = this.number();
    const columns = this.number();
    const count = this.number();
    if (count === 0) return undefined;
    const image = new ImageData(columns, Math.ceil(this.window.height / side) + 1);
    let place = 0;
    for (let nth = 0; nth < count; nth += 1) {
      place += this.number();
      const colour = this.colour();
      image.data[4 * place] = colour[0];
      image.data[4 * place + 1] = colour[1];
      image.data[4 * place + 2] = colour[2];
      image.data[4 * place + 3] = 255;
    }
    const picture = createContext(image.width, image.height, { willReadFrequently: true });
    picture.putImageData(image, 0, 0);
    const corner: Point = [Math.floor(this.window.x / side) * side, Math.floor(this.window.y / side) * side];
    return new Dots(picture.canvas, corner, side);
  }

  get isDone(): boolean {
    return this.at >= this.bytes.length;
  }

  nextOutlines(countMax: number): Annotation[] {
    const outlines: Annotation[] = [];
    while (!this.isDone && outlines.length < countMax) outlines.push(this.outline());
    return outlines;
  }

  private outline(): Annotation {
    const flags = this.number();
    const color = this.colour();
    const name = this.text();
    const isWhole = flags >= IS_WHOLE_ANNOTATION;
    const geometry = this.geometry(flags % IS_WHOLE_ANNOTATION);
    const objectType = isWhole || name ? "annotation" : "detection";
    this.outlines += 1;
    return {
      type: "Feature",
      id: String(this.outlines),
      geometry,
      properties: { objectType, name, color, isSimplified: !isWhole },
    };
  }

  private geometry(kind: number): Geometry {
    const paths: Point[][] = [];
    for (let left = this.number(); left > 0; left -= 1) paths.push(this.path());
    const first = paths[0] ?? [];
    if (kind === POINT) return { type: "Point", coordinates: first[0] ?? [0, 0] };
    if (kind === LINE) return { type: "LineString", coordinates: first };
    for (const ring of paths) ring.push(ring[0] as Point);
    return { type: "Polygon", coordinates: paths };
  }

  private path(): Point[] {
    const path: Point[] = [];
    for (let left = this.number(); left > 0; left -= 1) {
      this.x += this.step();
      this.y += this.step();
      path.push([this.x / STEPS_PER_PIXEL, this.y / STEPS_PER_PIXEL]);
    }
    return path;
  }

  private text(): string | undefined {
    const length = this.number();
    this.at += length;
    return length > 0 ? new TextDecoder().decode(this.bytes.subarray(this.at - length, this.at)) : undefined;
  }

  private colour(): Rgb {
    const paint = this.number();
    return paint % 2 === 1 ? unpackRgb(paint >> 1) : (this.colours[paint / 2] ?? classColour(undefined));
  }

  private step(): number {
    const number = this.number();
    return number % 2 === 0 ? number / 2 : -(number + 1) / 2;
  }

  /** Numbers can exceed the 32 bits of a shift. */
  private number(): number {
    let number = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.bytes[this.at++];
      if (byte === undefined) throw new Error("the node's answer is cut short");
      number += (byte & 127) * factor;
      if (byte < 128) return number;
    }
  }
}
