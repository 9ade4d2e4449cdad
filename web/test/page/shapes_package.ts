// A test pipeline that takes one or two inputs, and writes many red triangles that cover 600 × 375 pixels.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { binary } from "./demo.ts";

/** The quick form still has more than the 250,000 shapes that may be named or large. */
const SCALE = process.env["MICROTOME_TEST_SOAK"] ? 1 : 1.6;
export const SHAPES = Math.round(1_000_000 / SCALE ** 2);

const MANIFEST = `name = "cells"
version = "0.1.0"
description = "Outlines cells"
kind = "process"
command = ["python3", "main.py"]
inputs = { min = 1, max = 2 }
outputs = [{ name = "outlines", file = "outlines.json", media_type = "application/geo+json" }]
`;

const PROGRAM = `FEATURE = """{"type": "Feature", "geometry": {"type": "Polygon", "coordinates": [[[%g, %g], [%g, %g], [%g, %g]]]},
"properties": {"classification": {"name": "Tumor", "color": [200, 0, 0]}}}"""
corners = ((212 + at % ${1600 / SCALE} * ${0.375 * SCALE}, 324 + at // ${1600 / SCALE} * ${0.6 * SCALE}) for at in range(${SHAPES}))
with open("/outputs/outlines.json", "w") as file:
    file.write("[%s]" % ",".join(FEATURE % (x, y, x + ${2 * SCALE}, y, x, y + ${2 * SCALE}) for x, y in corners))
`;

export function shapesPackage(folder: string): string {
  const source = join(folder, "cells");
  execFileSync(binary(), ["pipeline", "new", "cells", "--folder", source], { stdio: "pipe" });
  writeFileSync(join(source, "pipeline.toml"), MANIFEST);
  writeFileSync(join(source, "main.py"), PROGRAM);
  execFileSync(binary(), ["pipeline", "pack", source, "--output", `${source}.zip`], { stdio: "pipe" });
  return `${source}.zip`;
}
