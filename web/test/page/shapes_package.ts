// A test pipeline that takes one or two inputs, and writes a packed file: many red triangles that cover 600 × 375
// pixels, and a row of squares as one MultiPolygon, whose class has no colour.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { binary } from "./launcher.ts";

/** The quick form still has more shapes than a node gives out as outlines. */
const SCALE = process.env["TEST_SOAK"] ? 1 : 3.2;
export const TRIANGLES = Math.round(1_000_000 / SCALE ** 2);
/** They have a side of 10 pixels, and begin at x 0, 20, 40, … and y 900. */
export const SQUARES = 40;

const MANIFEST = `name = "cells"
version = "0.1.0"
description = "Outlines cells"
kind = "process"
command = ["python3", "main.py"]
inputs = { min = 1, max = 2 }
outputs = [{ name = "outlines", file = "outlines.geojson.gz" }]
`;

const PROGRAM = `import gzip, json
FEATURE = """{"type": "Feature", "geometry": {"type": "Polygon", "coordinates": [[[%g, %g], [%g, %g], [%g, %g]]]},
"properties": {"classification": {"name": "Tumor", "color": [200, 0, 0]}}}"""
corners = ((212 + at % ${1600 / SCALE} * ${0.375 * SCALE}, 324 + at // ${1600 / SCALE} * ${0.6 * SCALE}) for at in range(${TRIANGLES}))
squares = [[[[x, 900], [x + 10, 900], [x + 10, 910], [x, 910]]] for x in range(0, ${20 * SQUARES}, 20)]
row = {"geometry": {"type": "MultiPolygon", "coordinates": squares}, "properties": {"classification": "Cell", "measurements": {"<b>Score": 0.25}}}
with gzip.open("/outputs/outlines.geojson.gz", "wt", 1) as file:
    file.write("[%s,%s]" % (",".join(FEATURE % (x, y, x + ${2 * SCALE}, y, x, y + ${2 * SCALE}) for x, y in corners), json.dumps(row)))
`;

export function shapesPackage(folder: string): string {
  const source = join(folder, "cells");
  execFileSync(binary(), ["pipelines", "new", "cells", "--folder", source], { stdio: "pipe" });
  writeFileSync(join(source, "pipeline.toml"), MANIFEST);
  writeFileSync(join(source, "main.py"), PROGRAM);
  execFileSync(binary(), ["pipelines", "pack", source, "--output", `${source}.zip`], { stdio: "pipe" });
  return `${source}.zip`;
}
