// What the viewer needs of a run to show one of its outputs as an overlay.

import type { Output, Pipeline, Run } from "../../api/analysis_types.ts";
import { isMask } from "../../pixels/overlay_resampling.ts";
import { overlayKey } from "../../runs/result_link.ts";
import { type Finding, findings, type LegendClass, legendOf, resultTitle, warningsOf } from "../../runs/run_result_format.ts";
import { hasShapes } from "../../runs/shape_outputs.ts";

export interface OverlaySource {
  /** `RUN/OUTPUT` */
  key: string;
  /** The output's name. */
  name: string;
  material: string;
  kind: "shapes" | "mask" | "image";
  title: string;
  findings: Finding[];
  warnings?: string[];
  classes: LegendClass[];
  /** What the run's result says about the image's size and downsample. */
  geometry: unknown;
}

export function overlaySource(run: Run, output: Output, pipelines: Pipeline[] | undefined): OverlaySource {
  const { width, height, downsample } = (run.result?.[output.name] ?? {}) as Record<string, unknown>;
  return {
    key: overlayKey(run, output),
    name: output.name,
    material: output.material,
    kind: hasShapes(run, output, pipelines) ? "shapes" : isMask(output) ? "mask" : "image",
    title: resultTitle(run),
    findings: findings(run.result),
    warnings: warningsOf(run.result),
    classes: legendOf(run.result),
    geometry: { width, height, downsample },
  };
}
