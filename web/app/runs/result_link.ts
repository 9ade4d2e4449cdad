// The address that shows a run's result on its slide.

import type { Output, Run } from "../api/analysis_types.ts";
import { navigate, store } from "../services.ts";
import { regionBounds, regionOf } from "./form/region_parameter.ts";
import { firstOverlaysOf } from "./shape_outputs.ts";

/** The share of the window that a linked region fills. Panels take the rest. */
const REGION_SHARE = 0.55;

/** The fragment that shows a run's slide at its region and with its overlays. */
export function fragmentOfRun(run: Run): string {
  const region = regionOf(run.parameters) as { plane?: { z?: number; t?: number } } | undefined;
  const entries = firstOverlaysOf(run, store.state.pipelines).map((output) => ["overlay", overlayKey(run, output)]);
  const bounds = region && regionBounds(region);
  if (bounds) {
    const { minX, minY, maxX, maxY } = bounds;
    const zoom = REGION_SHARE * Math.min(innerWidth / (maxX - minX), innerHeight / (maxY - minY));
    const view = { x: (minX + maxX) / 2, y: (minY + maxY) / 2, zoom, z: region.plane?.z, t: region.plane?.t };
    entries.unshift(
      ...Object.entries(view).flatMap(([key, value]) => (value === undefined ? [] : [[key, String(value)]])),
    );
  }
  return `#${new URLSearchParams(entries)}`;
}

export function showOnSlide(run: Run): void {
  navigate(`/view/${run.inputs[0]}${fragmentOfRun(run)}`);
}

export function overlayKey(run: Run, output: Output): string {
  return `${run.id}/${output.name}`;
}
