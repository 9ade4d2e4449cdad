// A test pipeline that takes one or two inputs, and writes 100,000 red triangles that cover 600 × 375 pixels.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { binary } from "./demo.ts";

const MANIFEST = `name = "cells"
version = "0.1.0"
description = "Outlines cells"
kind = "process"
command = ["python3", "main.py"]
inputs = { min = 1, max = 2 }
outputs = [{ name = "outlines", file = "outlines.json", media_type = "application/geo+json" }]
`;

const PROGRAM = `import json

properties = {"classification": {"name": "Tumor", "color": [200, 0, 0]}}
corners = [(212 + at % 400 * 1.5, 324 + at // 400 * 1.5) for at in range(100_000)]
shapes = [{"type": "Polygon", "coordinates": [[[x, y], [x + 2, y], [x, y + 2], [x, y]]]} for x, y in corners]
with open("/outputs/outlines.json", "w") as file:
    file.write(json.dumps([{"type": "Feature", "geometry": shape, "properties": properties} for shape in shapes]))
`;

export function shapesPackage(folder: string): string {
  const source = join(folder, "cells");
  execFileSync(binary(), ["pipeline", "new", "cells", "--folder", source], { stdio: "pipe" });
  writeFileSync(join(source, "pipeline.toml"), MANIFEST);
  writeFileSync(join(source, "main.py"), PROGRAM);
  execFileSync(binary(), ["pipeline", "pack", source, "--output", `${source}.zip`], { stdio: "pipe" });
  return `${source}.zip`;
}
