// Finds the GeoJSON outputs of runs.

import type { Output, Pipeline, Run } from "../api/analysis_types.ts";
import { isOverlay } from "../pixels/overlay_resampling.ts";

/** At low power, a map says more than the dots of more cells. */
const CELLS_AT_ONCE_MAX = 100_000;

const isBuiltInCells = (run: Run, output: Output): boolean => output.name === "cells" && !run.pipeline.includes("@");

/** An output that the pipeline does not declare is named after its file. */
export function hasShapes(run: Run, output: Output, pipelines: Pipeline[] | undefined): boolean {
  const declared = pipelines?.find(({ name }) => name === run.pipeline)?.manifest?.outputs?.find(({ name }) => name === output.name);
  return isBuiltInCells(run, output) || declared?.media_type === "application/geo+json" || /\.geojsonl?(\.gz|\.zip)?$/i.test(declared?.file ?? output.name);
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
