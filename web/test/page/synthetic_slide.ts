// Makes a slide like the demonstration's, with a sixth of its pixels.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { binary } from "./launcher.ts";

export function smallSyntheticSlide(): Buffer {
  const folder = mkdtempSync(join(tmpdir(), "microtome-slide-"));
  try {
    const file = join(folder, "synthetic.svs");
    execFileSync(join(dirname(binary()), "examples", "synthetic_slide"), [file, "4800", "3600"]);
    return readFileSync(file);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
