// Asks from which corner a file counts, on a slide whose scanned area does not begin at its own.

import { signal } from "@preact/signals";
import type { SlideInfo } from "../../api/types.ts";
import { count } from "../../format.ts";
import { type Rgb, toHex } from "../../pixels/adjustment.ts";
import type { Point } from "../../shapes/point.ts";
import { whenChanged } from "../../signals.ts";
import { Button, type Child, Swatch } from "../../ui/controls.tsx";
import { takeFocus } from "../../ui/hooks.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import type { Annotation, Geometry } from "../../shapes/annotation.ts";
import { shifted } from "../../shapes/geometry.ts";
import { addShapeOverlay, ShapeSet } from "./shape_overlay.ts";

export type Origin = "bounds" | "slide";

const ORIGINS: { origin: Origin; label: string; color: Rgb }[] = [
  { origin: "bounds", label: "From the scanned area, as QuPath", color: [10, 100, 255] },
  { origin: "slide", label: "From the whole slide", color: [255, 122, 0] },
];

/** Undefined if both origins are the same. */
export function boundsOffset(slide: SlideInfo | undefined): Point | undefined {
  const [x = 0, y = 0] = ["x", "y"].map((axis) => Number(slide?.properties[`openslide.bounds-${axis}`] ?? 0));
  return x || y ? [x, y] : undefined;
}

export class OriginChoice {
  readonly question = signal<Child>(undefined);
  private answer: ((origin?: Origin) => void) | undefined;

  constructor(private readonly viewer: SlideViewer) {
    whenChanged(viewer.slideRevision, () => this.answer?.());
  }

  /** Draws `outlines` in both places meanwhile. Returns undefined if the user cancels. */
  ask(question: string, offset: Point, outlines: Point[][] = []): Promise<Origin | undefined> {
    this.answer?.();
    const overlay = addShapeOverlay(this.viewer, inBothPlaces(outlines, offset), 1);
    const buttons = ORIGINS.map(({ origin, label, color }, at) => (
      <button class="button" ref={at === 0 ? takeFocus : null} onClick={() => this.answer?.(origin)}>{outlines.length > 0 && <Swatch colour={toHex(color)} />}{label}</button>
    ));
    this.question.value = (
      <div class="control-group" role="group" aria-label="Origin of the coordinates">
        <p>The scanned area begins at x {count(offset[0])}, y {count(offset[1])}. {question}</p>
        {buttons}
        <Button onClick={() => this.answer?.()}>Cancel</Button>
      </div>
    );
    if (outlines.length > 0) this.viewer.home();
    return new Promise((resolve) => {
      this.answer = (origin) => {
        this.answer = undefined;
        overlay.remove();
        this.viewer.focus();
        this.question.value = undefined;
        resolve(origin);
      };
    });
  }
}

function inBothPlaces(outlines: Point[][], offset: Point): ShapeSet {
  const shapes = new ShapeSet();
  for (const { origin, color } of ORIGINS) {
    const place = (coordinates: Point[], nth: number): Annotation => {
      const outline: Geometry = { type: coordinates.length > 2 ? "LineString" : "MultiPoint", coordinates };
      const geometry = origin === "bounds" ? shifted(outline, offset) : outline;
      return { type: "Feature", id: `${origin} ${nth}`, geometry, properties: { objectType: "detection", color } };
    };
    shapes.add(outlines.map(place));
  }
  return shapes;
}
