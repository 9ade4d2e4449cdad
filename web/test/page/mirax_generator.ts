// Writes a MIRAX slide with one level of one image.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Writes `PATH.mrxs` and the folder `PATH`. */
export function writeMirax(path: string, png: Uint8Array, side: number): void {
  const settings = `[GENERAL] SLIDE_ID=one IMAGENUMBER_X=1 IMAGENUMBER_Y=1 [DATAFILE] FILE_COUNT=1 FILE_0=Data0000.dat
    [LEVEL] IMAGE_CONCAT_FACTOR=0 OVERLAP_X=0 OVERLAP_Y=0 IMAGE_FILL_COLOR_BGR=0 IMAGE_FORMAT=PNG
    DIGITIZER_WIDTH=${side} DIGITIZER_HEIGHT=${side}
    [HIERARCHICAL] INDEXFILE=Index.dat NONHIER_COUNT=0 HIER_COUNT=1 HIER_0_COUNT=1 HIER_0_VAL_0_SECTION=LEVEL`;
  // Offsets of the tables, the level's empty first page, and a page with the image.
  const words = new Uint32Array([16, 0, 20, 0, 28, 1, 0, 0, 0, png.length, 0]);
  mkdirSync(path);
  writeFileSync(`${path}.mrxs`, png);
  writeFileSync(join(path, "Data0000.dat"), png);
  writeFileSync(join(path, "Index.dat"), Buffer.concat([Buffer.from("01.02one"), Buffer.from(words.buffer)]));
  writeFileSync(join(path, "Slidedat.ini"), `${settings.replace(/\s+/g, "\n")}\nHIER_0_NAME=Slide zoom level\n`);
}
