// The scale bar: a round length on the slide at the present zoom.

import { h, setVisible, setText } from "../dom.ts";
import { length } from "../format.ts";
import { type Bar, horizontalPixelSize, pixelSize, scaleBar } from "../pixels/scale.ts";
import type { SlideViewer } from "./slide_viewer.ts";

const WIDTH_MAX_PX = 160;

export function scaleBarOf({ slide, size, drawnPosition: position }: SlideViewer): Bar | undefined {
  const pixel = pixelSize(slide);
  if (!pixel || !position) return undefined;
  return scaleBar(horizontalPixelSize(pixel, position.rotation) / position.zoom, Math.min(WIDTH_MAX_PX, size.x / 2));
}

export function createScaleBar(viewer: SlideViewer): HTMLElement {
  const label = h("span", { class: "scale-label" });
  const line = h("span", { class: "scale-line" });
  const element = h("div", { class: "scale-bar glass", role: "img" }, label, line);
  viewer.onChange(() => {
    const bar = scaleBarOf(viewer);
    setVisible(element, bar !== undefined);
    if (bar === undefined) return;
    const text = length(bar.micrometres);
    setText(label, text);
    element.setAttribute("aria-label", `Scale bar: ${text}`);
    line.style.width = `${bar.widthPx}px`;
  });
  return element;
}
