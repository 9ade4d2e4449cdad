// Draws the view as a picture: the slides with overlays, annotations and scale bars, above their names and the date.

import { length } from "../../format.ts";
import { isNeutral } from "../../pixels/adjustment.ts";
import { createContext } from "../canvas_helpers.ts";
import type { Comparison } from "../compare/comparison.ts";
import { magnificationText } from "../magnification_buttons.ts";
import { scaleBarOf } from "../scale_bar.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import type { ViewerLayout } from "../viewer_layout.ts";

/** In CSS pixels. */
const LINE = 20;
const PADDING = 10;
const FONT = "13px system-ui, sans-serif";

export function drawPicture(layout: ViewerLayout, comparison: Comparison): HTMLCanvasElement {
  const slides = [{ viewer: layout.viewer, name: layout.title, opacity: 100 }, ...comparison.panes].filter(({ viewer }) => viewer.slide);
  const over = comparison.mode === "over";
  const numbered = slides.length > 1 && !over;
  const lines = slides.map(({ viewer, name }, index) => {
    const adjusted = isNeutral(viewer.colours.adjustment) ? "" : " · colours adjusted";
    return `${numbered ? `${index + 1}: ` : ""}${name} · ${magnificationText(viewer)}${adjusted}`;
  });
  lines.push(new Date().toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" }));

  const area = layout.panes.getBoundingClientRect();
  const height = area.height + lines.length * LINE + PADDING;
  const context = createContext(area.width * devicePixelRatio, height * devicePixelRatio);
  context.scale(devicePixelRatio, devicePixelRatio);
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
    context.globalAlpha = over ? opacity / 100 : 1;
    inPane(viewer, () => context.drawImage(viewer.canvas, 0, 0, viewer.size.x, viewer.size.y));
  }
  context.globalAlpha = 1;
  for (const layer of [...layout.viewer.layers].reverse()) inPane(layout.viewer, () => layer.paintInto(context));
  for (const [index, { viewer }] of (over ? slides.slice(0, 1) : slides).entries()) {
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
