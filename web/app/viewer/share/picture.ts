// Draws the view as a picture: the slides with overlays, annotations and scale bars, above their names.

import { dotted, length } from "../../format.ts";
import { isNeutral } from "../../pixels/adjustment.ts";
import { notices } from "../../ui/notices.tsx";
import { createContext } from "../../pixels/canvas_helpers.ts";
import { caseWarning, otherFolder } from "../panes/pane_case.ts";
import { magnificationText, scaleBarOf } from "../slide/readouts.tsx";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import { viewWarning } from "../slide/view_state.ts";
import type { ViewerLayout } from "../panes/viewer_layout.ts";

const LOAD_TIMEOUT_MS = 30_000;
/** In CSS pixels. */
const LINE = 20;
const PADDING = 10;
const FONT = "13px system-ui, sans-serif";

/** `width` is in pixels; 0 takes that of the screen. A larger picture has more detail, not larger pixels. */
export async function takePicture(layout: ViewerLayout, width: number, isDated: boolean): Promise<Blob> {
  const viewers = layout.panes.map(({ viewer }) => viewer);
  const [slide, density, end] = [layout.main.viewer.slide, width / layout.element.getBoundingClientRect().width || devicePixelRatio, Date.now() + LOAD_TIMEOUT_MS];
  try {
    for (const viewer of viewers) viewer.setDensity(Math.max(density, devicePixelRatio));
    // Resizing, choosing tiles and drawing them take a frame each.
    for (let settledFrames = 0; settledFrames < 3; settledFrames = viewers.every(({ slide, state }) => !slide || state.isSettled) ? settledFrames + 1 : 0) {
      if (Date.now() > end) throw new Error("parts of the view did not load. Try again, or choose a smaller size");
      await new Promise(requestAnimationFrame);
    }
    if (layout.main.viewer.slide !== slide) throw new Error("another slide was opened meanwhile");
    if (viewers.some(({ state }) => state.name === "incomplete")) notices.show("The picture is incomplete: its hatched parts show no tissue.", "warn");
    const blob = await new Promise<Blob | null>((resolve) => drawPicture(layout, density, isDated).toBlob(resolve));
    if (!blob) throw new Error("the browser is short of memory. Choose a smaller size");
    return blob;
  } finally {
    for (const { viewer } of layout.panes) viewer.setDensity(devicePixelRatio);
  }
}

/** The viewer cannot redraw itself for the paper's size in time, so a picture is printed in its place. */
export function preparePrint(layout: ViewerLayout): void {
  if (!layout.main.viewer.slide) return;
  const printed = document.querySelector(".printed-view") ?? Object.assign(document.createElement("div"), { className: "printed-view" });
  document.body.appendChild(printed).replaceChildren(drawPicture(layout, devicePixelRatio, true));
  window.addEventListener("afterprint", () => printed.remove(), { once: true });
}

function drawPicture(layout: ViewerLayout, density: number, isDated: boolean): HTMLCanvasElement {
  const slides = layout.panes.filter(({ viewer }) => viewer.slide);
  const over = layout.comparison.mode === "over";
  const numbered = slides.length > 1 && !over;
  const lines = slides.map((pane, index) => {
    const adjusted = !isNeutral(pane.viewer.colours.adjustment) && "colours adjusted";
    return dotted(`${numbered ? `${index + 1}: ` : ""}${pane.name}`, otherFolder(pane, layout.main), caseWarning(pane, layout.main), magnificationText(pane.viewer), adjusted, viewWarning(pane.viewer.state));
  });
  if (isDated) lines.push(new Date().toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" }));

  const area = layout.element.getBoundingClientRect();
  const height = area.height + lines.length * LINE + PADDING;
  const context = createContext(Math.round(area.width * density), height * density);
  context.scale(density, density);
  context.font = FONT;
  context.fillStyle = "#ffffff";
  context.fillRect(0, 0, area.width, height);
  const inPane = ({ element, size }: SlideViewer, draw: () => void): void => {
    const { left, top } = element.getBoundingClientRect();
    context.save();
    context.translate(left - area.left, top - area.top);
    context.clip(new Path2D(`M0 0H${size.x}V${size.y}H0z`));
    draw();
    context.restore();
  };
  for (const { viewer, opacity } of slides) {
    context.globalAlpha = over && viewer !== layout.main.viewer ? opacity / 100 : 1;
    inPane(viewer, () => context.drawImage(viewer.canvas, 0, 0, viewer.size.x, viewer.size.y));
  }
  context.globalAlpha = 1;
  if (over) for (const { viewer, hatching } of slides.slice(1)) inPane(viewer, () => hatching.paintInto(context));
  for (const [index, { viewer }] of (over ? slides.slice(0, 1) : slides).entries()) {
    for (const layer of [...viewer.layers].reverse()) inPane(viewer, () => layer.paintInto(context));
    inPane(viewer, () => drawScaleBar(context, viewer));
    if (numbered) inPane(viewer, () => drawBox(context, String(index + 1), PADDING, 24, 24));
  }
  context.fillStyle = "#000000";
  for (const [index, line] of lines.entries()) context.fillText(line, PADDING, area.height + (index + 1) * LINE, area.width - 2 * PADDING);
  return context.canvas;
}

function drawScaleBar(context: CanvasRenderingContext2D, viewer: SlideViewer): void {
  const bar = scaleBarOf(viewer);
  if (!bar) return;
  const top = viewer.size.y - PADDING - 34;
  drawBox(context, length(bar.micrometres), top, bar.widthPx + 2 * PADDING, 34);
  context.fillRect(2 * PADDING, top + 23, bar.widthPx, 4);
}

/** Black text on white at the pane's left edge. */
function drawBox(context: CanvasRenderingContext2D, text: string, top: number, width: number, height: number): void {
  context.fillStyle = "#ffffff";
  context.fillRect(PADDING, top, width, height);
  context.fillStyle = "#000000";
  context.textAlign = "center";
  context.fillText(text, PADDING + width / 2, top + 17);
}
