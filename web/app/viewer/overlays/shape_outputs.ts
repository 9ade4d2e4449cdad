// Finds and reads the GeoJSON outputs of runs.

import type { Output, Pipeline, Run } from "../../api/analysis_types.ts";
import { inputProblem } from "../../api/problem.ts";
import { bytes } from "../../format.ts";
import type { Downloads } from "../../live/downloads.ts";
import { isOverlay } from "../../pixels/overlay_resampling.ts";
import { streamGeoJson } from "../annotations/geojson_stream.ts";
import { ShapeSet } from "../annotations/shape_overlay.ts";

const FILE_BYTES_MAX = 1e9;
/** More cells take too long to load unasked. */
const CELLS_AT_ONCE_MAX = 100_000;

const isBuiltInCells = (run: Run, output: Output): boolean => output.name === "cells" && !run.pipeline.includes("@");

/** An output that the pipeline does not declare is named after its file. */
export function hasShapes(run: Run, output: Output, pipelines: Pipeline[] | undefined): boolean {
  const declared = pipelines?.find(({ name }) => name === run.pipeline)?.manifest?.outputs?.find(({ name }) => name === output.name);
  return isBuiltInCells(run, output) || declared?.media_type === "application/geo+json" || /\.geojson$/i.test(declared?.file ?? output.name);
}

/** The outputs that can be shown on the slide. With several inputs, it is unknown which slide shapes belong to. */
export function overlaysOf(run: Run, pipelines: Pipeline[] | undefined): Output[] {
  return run.outputs.filter((output) => (hasShapes(run, output, pipelines) ? run.inputs.length === 1 : isOverlay(output)));
}

/** What shows a result at first. A map would cover the cells. */
export function firstOverlaysOf(run: Run, pipelines: Pipeline[] | undefined): Output[] {
  const all = overlaysOf(run, pipelines);
  const showsCells = all.some((output) => isBuiltInCells(run, output)) && Number(run.result?.["cells"] ?? run.result?.["nuclei"]) <= CELLS_AT_ONCE_MAX;
  return all.filter((output) => isBuiltInCells(run, output) === showsCells);
}

/** Reads an output's shapes. `onProgress` gets those so far, and returns whether to go on. */
export async function loadShapes(
  downloads: Downloads,
  material: string,
  token: string | undefined,
  onProgress: (shapes: ShapeSet) => boolean,
): Promise<ShapeSet> {
  const [file, shapes] = [await downloads.read(material, FILE_BYTES_MAX, token), new ShapeSet()];
  try {
    if (!file) throw new Error(`it is larger than ${bytes(FILE_BYTES_MAX)}`);
    for await (const group of streamGeoJson(file)) {
      shapes.add(group);
      if (!onProgress(shapes)) break;
    }
    return shapes;
  } catch (thrown) {
    throw inputProblem("The shapes cannot be shown", (thrown as Error).message, "Download the file from the run's page.");
  }
}
