// Cuts the slides of a made-up study from real tissue, for the README's picture of the gallery.

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Rgb } from "../../app/pixels/adjustment.ts";
import { binary } from "./launcher.ts";
import { makeTiff, SIDE, type TestSlide } from "./tiled_slide_generator.ts";

/** Relative to `web`, where npm runs its scripts. */
const TEST_DATA = process.env["MICROTOME_TEST_DATA"] ?? "../../shared/data";
const ANIMALS = 12;
const GLASS_GREEN_MIN = 235;

interface Source {
  /** `docs/reference/slide-list.md` credits each of them. */
  file: string;
  width: number;
  height: number;
  /** Its pixels for one pixel of a new slide. */
  scale: number;
  /** Tissue that fills its file is cut to a round piece. */
  hasOutline: boolean;
}

/** By the end of a slide's name. */
const SOURCES: Record<string, Source> = {
  colon_IHC: { file: "ihc.png", width: 512, height: 512, scale: 0.5, hasOutline: false },
  prostate_HE: { file: "histoprep-slide.jpeg", width: 2500, height: 2500, scale: 1.6, hasOutline: false },
  skin_HE: { file: "CMU-1-Small-Region.svs", width: 2220, height: 2967, scale: 3.4, hasOutline: true },
  tumour_HE: { file: "OS-1-detail.ome.tif", width: 1101, height: 1101, scale: 1, hasOutline: false },
};

/** Writes slides such as `control/M1_skin_HE.svs`, and returns their number. They are the same each time. */
export function writeSampleStudy(folder: string): number {
  for (const [nth, [ending, source]] of Object.entries(SOURCES).entries()) {
    const pixels = readPixels(source);
    for (let animal = 1; animal <= ANIMALS; animal += 1) {
      const group = join(folder, animal <= ANIMALS / 2 ? "control" : "treated");
      mkdirSync(group, { recursive: true });
      const slide = makeTiff(piece(source, pixels, animal + nth * ANIMALS));
      writeFileSync(join(group, `M${animal}_${ending}.svs`), slide);
    }
  }
  return ANIMALS * Object.keys(SOURCES).length;
}

function readPixels({ file, width, height }: Source): Buffer {
  const path = join(TEST_DATA, file);
  if (!existsSync(path)) throw new Error(`${path} is missing: set MICROTOME_TEST_DATA to the folder of real slides`);
  const words = ["slides", "region", path, "0", "0", "0", String(width), String(height), "--format=raw", "-o-"];
  return execFileSync(binary(), words, { maxBuffer: 3 * width * height });
}

/** The seed decides how the tissue is turned, and the shape of its edge. */
function piece({ width, height, scale, hasOutline }: Source, pixels: Buffer, seed: number): TestSlide {
  const cos = scale * Math.cos(2.4 * seed);
  const sin = scale * Math.sin(2.4 * seed);
  const offsetOf = (x: number, y: number): number | undefined => {
    const column = Math.floor(width / 2 + (x - SIDE / 2) * cos - (y - SIDE / 2) * sin);
    const row = Math.floor(height / 2 + (x - SIDE / 2) * sin + (y - SIDE / 2) * cos);
    if (column < 0 || column >= width || row < 0 || row >= height) return undefined;
    return 3 * (row * width + column);
  };
  const isTissue = (x: number, y: number): boolean => {
    const at = offsetOf(x, y);
    if (at === undefined) return false;
    // The file's own glass would show as a turned rectangle.
    if (hasOutline) return pixels.readUInt8(at + 1) < GLASS_GREEN_MIN;
    return isInRoundPiece(x - SIDE / 2, y - SIDE / 2, seed);
  };
  const colour = (x: number, y: number): Rgb => {
    const at = offsetOf(x, y) ?? 0;
    return [pixels.readUInt8(at), pixels.readUInt8(at + 1), pixels.readUInt8(at + 2)];
  };
  return { isTissue, colour, mpp: 0.5 };
}

function isInRoundPiece(x: number, y: number, seed: number): boolean {
  const angle = Math.atan2(y, x);
  let radius = 0.35 + 0.02 * Math.sin(seed);
  for (const waves of [2, 3, 5, 11]) radius += (0.16 / waves ** 1.5) * Math.sin(waves * (angle + waves * seed));
  return Math.hypot(x, y) < radius * SIDE;
}
