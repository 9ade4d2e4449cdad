// Finds and reads the GeoJSON outputs of runs.

import type { Output, Pipeline, Run } from "../api/analysis_types.ts";
import { inputProblem } from "../api/problem.ts";
import { bytes } from "../format.ts";
import type { Downloads } from "../live/downloads.ts";
import { isOverlay } from "../pixels/overlay_resampling.ts";
import { FILE_BYTES_MAX, readGeoJson } from "../viewer/annotations/geojson.ts";
import type { Annotation } from "../viewer/annotations/annotation.ts";

/** An output that the pipeline does not declare is named after its file. */
export function hasShapes(run: Run, output: Output, pipelines: Pipeline[] | undefined): boolean {
  const declared = pipelines?.find(({ name }) => name === run.pipeline)?.manifest?.outputs?.find(({ name }) => name === output.name);
  return declared?.media_type === "application/geo+json" || /\.geojson$/i.test(declared?.file ?? output.name);
}

/** The outputs that can be shown on the slide. With several inputs, it is unknown which slide shapes belong to. */
export function overlaysOf(run: Run, pipelines: Pipeline[] | undefined): Output[] {
  return run.outputs.filter((output) => (hasShapes(run, output, pipelines) ? run.inputs.length === 1 : isOverlay(output)));
}

export async function loadShapes(downloads: Downloads, material: string, token?: string): Promise<Annotation[]> {
  const file = await downloads.read(material, FILE_BYTES_MAX, token);
  try {
    if (!file) throw new Error(`it is larger than ${bytes(FILE_BYTES_MAX)}`);
    return readGeoJson(new Uint8Array(await file.arrayBuffer()));
  } catch (thrown) {
    throw inputProblem("The shapes cannot be shown", (thrown as Error).message, "Download the file from the run's page.");
  }
}
