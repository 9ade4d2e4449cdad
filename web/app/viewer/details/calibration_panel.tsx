// What analyses of the active slide start from: pixel size, glass and tissue.

import { useLayoutEffect, useState } from "preact/hooks";
import type { SlideCalibration, SlideInfo, SurfaceMask } from "../../api/generated.ts";
import { correctPixelSize } from "../../files/pixel_size.ts";
import { Warnings } from "../../runs/run_parts.tsx";
import { store } from "../../services.ts";
import { ActionButton } from "../../ui/actions.tsx";
import { Button, type Child, Facts, Swatch } from "../../ui/controls.tsx";
import { useLoad } from "../../ui/hooks.ts";
import type { Pane } from "../panes/pane.tsx";

/** By the kinds of the mask. Glass stays clear. */
const SURFACES = [
  { kind: 1, label: "Tissue", colour: "#00b050" },
  { kind: 2, label: "Ink, left out", colour: "#ff7a00" },
  { kind: 3, label: "Dust or edge, left out", colour: "#0078d8" },
  { kind: 4, label: "Unreadable", colour: "#e60000" },
];
/** By the kinds of the mask of fat. */
const FAT = [{ kind: 1, label: "Fat, measured apart", colour: "#e6c800" }];
const OPACITY = 0.45;
const OVERLAY_SIDE = 2_048;

interface Props {
  pane: Pane;
  slide: SlideInfo;
}

export function CalibrationPanel({ pane, slide }: Props): Child {
  const [isShown, show] = useState(false);
  const path = `/v1/materials/${slide.id}/slide?calibration=true&image=${slide.image ?? 0}`;
  const load = (): Promise<SlideInfo> => pane.open.source.json<SlideInfo>(path, new AbortController().signal);
  // Finding the tissue takes the node a moment, which opening a slide should not cost.
  const { value, error } = useLoad(() => (isShown ? load() : undefined), [slide, isShown]);
  return (
    <section class="panel" aria-label="Calibration">
      <h2>Calibration</h2>
      <Facts of={[["Pixel size", sizeText(slide)]]} />
      <div class="control-row">
        {store.state.access === "full" && (
          <ActionButton label="Correct" run={() => correctPixelSize([slide.id], slide.corrected_mpp)} />
        )}
        <Button aria-pressed={isShown} onClick={() => show(!isShown)}>
          Show glass and tissue
        </Button>
      </div>
      {isShown && !value && <p class="muted">{error ?? "Looking for the tissue …"}</p>}
      {value?.calibration && <Surfaces pane={pane} slide={slide} found={value.calibration} />}
    </section>
  );
}

function sizeText(slide: SlideInfo): string {
  if (!slide.mpp_x || !slide.mpp_y) return "unknown";
  const sides = new Set([slide.mpp_x, slide.mpp_y].map((side) => Number(side.toPrecision(4))));
  return `${[...sides].join(" × ")} µm, ${slide.corrected_mpp ? "corrected" : "from the file"}`;
}

function Surfaces({ pane, slide, found }: Props & { found: SlideCalibration }): Child {
  useLayoutEffect(() => pane.viewer.addOverlay(maskUrl(found, slide), OPACITY, () => undefined).remove, [found]);
  const glass = { label: `Glass: ${found.glass.join(", ")}`, colour: `rgb(${found.glass.join(" ")})` };
  const present = layersOf(found).flatMap(([mask, surfaces]) =>
    surfaces.filter(({ kind }) => mask.runs.some(([own]) => own === kind)),
  );
  return (
    <>
      {[glass, ...present].map(({ label, colour }) => (
        <p key={label} class="surface">
          <Swatch colour={colour} />
          {label}
        </p>
      ))}
      <Warnings texts={found.warnings} />
    </>
  );
}

function layersOf({ mask, fat }: SlideCalibration): [SurfaceMask, typeof SURFACES][] {
  return [
    [mask, SURFACES],
    [fat, FAT],
  ];
}

/** The picture has the slide's proportions, because the viewer fits only its width. */
function maskUrl(found: SlideCalibration, slide: SlideInfo): string {
  const canvas = document.createElement("canvas");
  const scale = OVERLAY_SIDE / Math.max(slide.width, slide.height);
  canvas.width = Math.ceil(slide.width * scale);
  canvas.height = Math.ceil(slide.height * scale);
  for (const [mask, surfaces] of layersOf(found)) paint(canvas, mask, surfaces);
  return canvas.toDataURL();
}

function paint(canvas: HTMLCanvasElement, mask: SurfaceMask, surfaces: typeof SURFACES): void {
  const context = canvas.getContext("2d") as CanvasRenderingContext2D;
  const left = (column: number): number => Math.round((column * canvas.width) / mask.width);
  const top = (row: number): number => Math.round((row * canvas.height) / mask.height);
  let at = 0;
  for (const [kind, length = 0] of mask.runs) {
    context.fillStyle = surfaces.find((surface) => surface.kind === kind)?.colour ?? "transparent";
    const end = at + length;
    while (at < end) {
      const row = Math.floor(at / mask.width);
      const column = at % mask.width;
      const width = Math.min(end - at, mask.width - column);
      context.fillRect(left(column), top(row), left(column + width) - left(column), top(row + 1) - top(row));
      at += width;
    }
  }
}
