// Tries the thresholds of `ihc` on the visible area. One run finds the nuclei, and the page classifies them.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { isFinal, type Pipeline, type Run } from "../../api/analysis_types.ts";
import { inputProblem } from "../../api/problem.ts";
import { percent, plural } from "../../format.ts";
import { type Rgb, toHex } from "../../pixels/adjustment.ts";
import { startAnalysis } from "../../runs/form/analysis_dialog.tsx";
import { DAB_THRESHOLDS } from "../../runs/form/schema.ts";
import { runProgress } from "../../runs/run_format.ts";
import { Warnings } from "../../runs/run_parts.tsx";
import { warningsOf } from "../../runs/run_result_format.ts";
import { downloads, runs } from "../../services.ts";
import type { Point } from "../../shapes/point.ts";
import { Button, type Child, ErrorText, ProgressBar, Swatch } from "../../ui/controls.tsx";
import { useSending } from "../../ui/dialog.tsx";
import { Slider } from "../../ui/fields.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { type Annotation, type Geometry, withProperties } from "../../shapes/annotation.ts";
import { readFeatures } from "../../shapes/geojson.ts";
import { addShapeOverlay, ShapeSet } from "../annotations/shape_overlay.ts";
import type { Pane } from "../panes/pane.tsx";
import type { SlideViewer } from "../slide/slide_viewer.ts";

export const PREVIEW_NAME = "Preview of thresholds";
const AREA_MM2_MAX = 4;
const FILE_BYTES_MAX = 100e6;
const CLASSES: { name: string; color: Rgb }[] = [
  { name: "Negative", color: [0, 120, 255] },
  { name: "1+", color: [255, 215, 0] },
  { name: "2+", color: [255, 130, 0] },
  { name: "3+", color: [230, 0, 0] },
];

export function ScorePreview({ pane: { id, viewer }, pipeline }: { pane: Pane; pipeline: Pipeline }): Child {
  const [thresholds, setThresholds] = useState(DAB_THRESHOLDS.map((name) => Number(pipeline.form.properties?.[name]?.default)));
  const [[started, setStarted], { error, send }] = [useState<Run>(), useSending()];
  const run = runs.on(id).find((one) => one.id === started?.id);
  const cells = useLoad(() => (run?.state === "done" ? loadCells(run) : undefined), [run?.id, run?.state]);
  const intensities = useMemo(() => cells.value?.map((cell) => thresholds.filter((least) => dabOf(cell) >= least).length), [cells.value, thresholds]);
  useLayoutEffect(() => {
    if (!cells.value) return;
    const shapes = new ShapeSet();
    shapes.add(cells.value.map((cell, at) => withProperties(cell, { classification: CLASSES[intensities?.[at] ?? 0] })));
    const layer = addShapeOverlay(viewer, shapes, 0.9);
    return () => layer.remove();
  }, [intensities]);

  const parameters = Object.fromEntries(DAB_THRESHOLDS.map((name, at) => [name, thresholds[at]]));
  const preview = async (): Promise<void> => setStarted(await runs.start({ pipeline: pipeline.name, name: PREVIEW_NAME, inputs: [id], parameters: { ...parameters, region: visibleArea(viewer) }, parts: 1 }));
  // A threshold pushes the others along, so that they stay in order.
  const set = (moved: number, to: number): void => setThresholds(thresholds.map((value, at) => (at < moved ? Math.min(value, to) : at > moved ? Math.max(value, to) : to)));
  return (
    <div class="control-group score-preview" role="group" aria-label="Score an immunostain">
      {thresholds.map((value, at) => <Slider label={`DAB for ${at + 1}+`} min={0} max={2} step={0.01} value={value} set={(to) => set(at, to)} />)}
      <div class="starts"><Button onClick={() => send(preview)}>Preview here</Button><Button kind="primary" onClick={() => startAnalysis({ pipeline: pipeline.name, inputs: [id], parameters })}>Score …</Button></div>
      {run && !isFinal(run.state) && <ProgressBar value={runProgress(run)} />}
      <ErrorText text={error ?? cells.error ?? (run?.state === "error" ? run.reason : undefined)} />
      <Warnings texts={warningsOf(run?.result)} />
      <strong role="status">{intensities && scoreText(intensities)}</strong>
      {intensities && <div class="score-classes">{CLASSES.map(({ name, color }) => <span><Swatch colour={toHex(color)} />{name}</span>)}</div>}
    </div>
  );
}

function scoreText(intensities: number[]): string {
  const [all, sum] = [intensities.length, intensities.reduce((a, b) => a + b, 0)];
  return all === 0 ? "No cells here" : `${percent(intensities.filter(Boolean).length / all, 1)} of ${plural(all, "cell")} positive · H-score ${Math.round((100 * sum) / all)}`;
}

function dabOf({ properties }: Annotation): number {
  return (properties["measurements"] as Record<string, number>)["DAB OD mean"] ?? 0;
}

async function loadCells({ outputs }: Run): Promise<Annotation[]> {
  const file = await downloads.read(outputs.find(({ name }) => name === "cells")?.material ?? "", FILE_BYTES_MAX);
  if (!file) throw tooLarge();
  return readFeatures(JSON.parse(await file.text())).filter(({ properties }) => properties.objectType === "detection");
}

function visibleArea({ slide, size: { x, y }, transform, zoom, colours: { selection: { z, t } } }: SlideViewer): Geometry {
  if (!slide || Math.min((x * y) / zoom ** 2, slide.width * slide.height) * (slide.mpp_x ?? 0.5) ** 2 > AREA_MM2_MAX * 1e6) throw tooLarge();
  const corners = [[0, 0], [x, 0], [x, y], [0, y], [0, 0]].map((corner) => new DOMMatrix(transform).inverse().transformPoint(new DOMPoint(...corner)));
  return { type: "Polygon", coordinates: [corners.map(({ x, y }): Point => [Math.round(x), Math.round(y)])], ...((slide.z ?? slide.t) && { plane: { z, t } }) };
}

function tooLarge(): Error {
  return inputProblem("The area is too large", `a preview covers up to ${AREA_MM2_MAX} mm²`, "Zoom in until you see single cells.");
}
