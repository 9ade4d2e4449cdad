// Asks from which corner a file counts, on a slide whose scanned area does not begin at its own.

import type { SlideInfo } from "../../api/types.ts";
import { h, setVisible } from "../../dom.ts";
import { count } from "../../format.ts";
import { type Rgb, toHex } from "../../pixels/adjustment.ts";
import { textButton } from "../panel_widgets.ts";
import type { Point } from "../position_encoding.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import type { Annotation, Geometry } from "./annotation.ts";
import { shifted } from "./geometry.ts";
import { ShapeSet, addShapeOverlay } from "./shape_overlay.ts";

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
  readonly element = h("div", { class: "control-group", role: "group", "aria-label": "Origin of the coordinates", hidden: true });
  private answer: ((origin?: Origin) => void) | undefined;

  constructor(private readonly viewer: SlideViewer) {
    viewer.onSlide(() => this.answer?.());
  }

  /** Draws `outlines` in both places meanwhile. Returns undefined if the user cancels. */
  ask(question: string, offset: Point, outlines: Point[][] = []): Promise<Origin | undefined> {
    this.answer?.();
    const overlay = addShapeOverlay(this.viewer, inBothPlaces(outlines, offset), 1);
    const buttons = ORIGINS.map(({ origin, label, color }) => {
      const [button, patch] = [textButton(label, () => this.answer?.(origin)), h("span", { class: "patch" })];
      patch.style.background = toHex(color);
      if (outlines.length > 0) button.prepend(patch);
      return button;
    });
    const text = `The scanned area begins at x ${count(offset[0])}, y ${count(offset[1])}. ${question}`;
    this.element.replaceChildren(h("p", {}, text), ...buttons, textButton("Cancel", () => this.answer?.()));
    setVisible(this.element, true);
    buttons[0]?.focus();
    if (outlines.length > 0) this.viewer.home();
    return new Promise((resolve) => {
      this.answer = (origin) => {
        this.answer = undefined;
        overlay.remove();
        if (this.element.contains(document.activeElement)) this.viewer.focus();
        setVisible(this.element, false);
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
