// Aligns two slides by the outline of their tissue, which does not depend on the stain.

import type { Point } from "../../shapes/point.ts";
import { type Alignment, mapPoint, through } from "./alignment.ts";

/** A pixel is tissue if one of its channels differs this much from the glass. */
const CONTRAST_MIN = 20;
/** Shares of the image, outside of which there is no usable outline. */
const TISSUE_MIN = 0.005;
const TISSUE_MAX = 0.9;
const SAMPLES_MAX = 4_000;
const START_EVERY_DEGREES = 15;
/** The Dice coefficient that a match needs, and its lead over every clearly different rotation. */
const OVERLAP_MIN = 0.85;
const LEAD_MIN = 0.04;
const DIFFERENT_DEGREES = 20;

/** RGBA pixels of a whole slide. */
export interface Thumbnail {
  width: number;
  height: number;
  data: Uint8ClampedArray;
  /** Level-0 pixels per pixel. */
  downsample: number;
}

export interface Match {
  alignment: Alignment;
  /** 0 to 1 */
  overlap: number;
}

interface Tissue {
  image: Thumbnail;
  mask: Uint8Array;
  /** These three are in level-0 pixels. */
  samples: Point[];
  centre: Point;
  area: number;
}

/** Returns a match, or why there is no reliable one. Without `knownScale`, both tissues count as equally large. */
export function matchTissue(first: Thumbnail, second: Thumbnail, knownScale: number | undefined): Match | { refusal: string } {
  const [from, to] = [findTissue(first), findTissue(second)];
  if (!from || !to) return { refusal: "the tissue has no clear outline" };
  const scale = knownScale ?? Math.sqrt(to.area / from.area);
  const [best, ...others] = fitAllRotations(from, to, scale);
  const mirrored = { ...from, samples: from.samples.map(([x, y]): Point => [2 * from.centre[0] - x, y]) };
  const [flipped] = fitAllRotations(mirrored, to, scale);
  if (flipped.overlap > Math.max(OVERLAP_MIN, best.overlap + LEAD_MIN / 2)) return { refusal: "one section seems to be mirrored" };
  if (best.overlap < OVERLAP_MIN) return { refusal: "the outlines of the tissue differ too much" };
  const apart = ({ alignment }: Match): number => 180 - Math.abs((Math.abs(alignment.rotation - best.alignment.rotation) % 360) - 180);
  const ambiguous = others.some((other) => apart(other) > DIFFERENT_DEGREES && other.overlap > best.overlap - LEAD_MIN);
  return ambiguous ? { refusal: "the tissue fits in several rotations" } : best;
}

function findTissue(image: Thumbnail): Tissue | undefined {
  const { width, height, data, downsample } = image;
  const pixels = Array.from({ length: width * height }, (_, index) => index);
  // The median of the border also works for the black background of fluorescence.
  const border = pixels.filter((at) => at < width || at >= width * (height - 1) || (at + 1) % width < 2);
  const glass = [0, 1, 2].map((channel) => Uint8Array.from(border, (at) => data[4 * at + channel] ?? 0).sort()[border.length >> 1] ?? 0);
  const mask = Uint8Array.from(pixels, (at) => Number(glass.some((value, channel) => Math.abs((data[4 * at + channel] ?? 0) - value) > CONTRAST_MIN)));
  const points = pixels.filter((at) => mask[at]).map((at): Point => [((at % width) + 0.5) * downsample, (Math.floor(at / width) + 0.5) * downsample]);
  if (points.length < TISSUE_MIN * pixels.length || points.length > TISSUE_MAX * pixels.length) return undefined;
  const mean = (axis: 0 | 1): number => points.reduce((sum, point) => sum + point[axis], 0) / points.length;
  // An irrational step keeps the samples from lining up in columns.
  const samples = points.filter((_, index) => (index * Math.SQRT2) % 1 < SAMPLES_MAX / points.length);
  return { image, mask, samples, centre: [mean(0), mean(1)], area: points.length * downsample ** 2 };
}

/** Best first. */
function fitAllRotations(from: Tissue, to: Tissue, scale: number): [Match, ...Match[]] {
  const fits = Array.from({ length: 360 / START_EVERY_DEGREES }, (_, index) => fit(from, to, scale, index * START_EVERY_DEGREES));
  return fits.sort((a, b) => b.overlap - a.overlap) as [Match, ...Match[]];
}

/** Starts with the centres on each other, and shifts and rotates in ever smaller steps while the overlap grows. */
function fit(from: Tissue, to: Tissue, scale: number, start: number): Match {
  const rate = (centre: Point, rotation: number): Match => {
    const alignment = through(from.centre, centre, scale, rotation);
    return { alignment, overlap: overlapOf(from, to, alignment) };
  };
  let best = rate(to.centre, start);
  for (let step = 4; step >= 0.25; ) {
    const before = best;
    const [[x, y], { rotation }] = [mapPoint(best.alignment, from.centre), best.alignment];
    for (const turn of [step, -step]) {
      const shift = turn * to.image.downsample;
      const candidates = [rate([x + shift, y], rotation), rate([x, y + shift], rotation)];
      // Staying near the start leaves a result for every direction, which reveals round tissue.
      if (Math.abs(rotation + turn - start) <= START_EVERY_DEGREES) candidates.push(rate([x, y], rotation + turn));
      for (const candidate of candidates) if (candidate.overlap > best.overlap) best = candidate;
    }
    if (best === before) step /= 2;
  }
  return best;
}

function overlapOf(from: Tissue, to: Tissue, alignment: Alignment): number {
  const { width, height, downsample } = to.image;
  const [cos, sin] = mapPoint({ ...alignment, x: 0, y: 0 }, [1 / downsample, 0]);
  const [left, top] = [alignment.x / downsample, alignment.y / downsample];
  let hits = 0;
  for (const point of from.samples) {
    const column = Math.floor(left + point[0] * cos - point[1] * sin);
    const row = Math.floor(top + point[0] * sin + point[1] * cos);
    if (column >= 0 && row >= 0 && column < width && row < height) hits += to.mask[row * width + column] ?? 0;
  }
  const area = from.area * alignment.scale ** 2;
  return (2 * area * hits) / from.samples.length / (area + to.area);
}
