// The magnification, the scale bar and the pointer's position. They follow each frame.

import { useState } from "preact/hooks";
import { count, dotted, length, magnification } from "../../format.ts";
import { type Bar, horizontalPixelSize, isEnlarged, pixelSize, scaleBar } from "../../pixels/scale.ts";
import { type Child, classes } from "../../ui/controls.tsx";
import { follow, useListener } from "../../ui/hooks.ts";
import type { SlideViewer } from "./slide_viewer.ts";

const ENLARGED = "Enlarged beyond the resolution of the scan";
const WIDTH_MAX_PX = 160;

export function magnificationText({ zoom, nativeMagnification: native }: SlideViewer): string {
  return native === undefined ? `${Math.round(zoom * 100)} %` : magnification(zoom * native);
}

export function Magnifier({ viewer }: { viewer: SlideViewer }): Child {
  follow(viewer);
  const button = ({ zoom, label, enlarged }: (typeof viewer.steps)[number], at: number): Child => (
    <button class={classes({ enlarged })} title={`${enlarged ? ENLARGED : label} (${at + 1})`} aria-pressed={Math.abs(zoom / viewer.zoom - 1) < 0.02} onClick={() => viewer.zoomTo(zoom)}>{label}</button>
  );
  const enlarged = isEnlarged(viewer.zoom);
  return viewer.slide && (
    <div class="magnifier glass">
      <div class="steps" role="group" aria-label="Magnification">{viewer.steps.map(button)}</div>
      <output class={classes({ magnification: true, enlarged })} title={enlarged ? ENLARGED : "Magnification"}>{magnificationText(viewer)}</output>
    </div>
  );
}

export function scaleBarOf({ slide, size, drawnPosition: position }: SlideViewer): Bar | undefined {
  const pixel = pixelSize(slide);
  if (!pixel || !position) return undefined;
  return scaleBar(horizontalPixelSize(pixel, position.rotation) / position.zoom, Math.min(WIDTH_MAX_PX, size.x / 2));
}

export function ScaleBar({ viewer }: { viewer: SlideViewer }): Child {
  follow(viewer);
  const bar = scaleBarOf(viewer);
  return bar && (
    <div class="scale-bar glass" role="img" aria-label={`Scale bar: ${length(bar.micrometres)}`}>
      <span class="scale-label">{length(bar.micrometres)}</span>
      <span class="scale-line" style={{ width: `${bar.widthPx}px` }} />
    </div>
  );
}

/** In level-0 pixels and, if the pixel size is known, in millimetres. */
export function CursorReadout({ viewer }: { viewer: SlideViewer }): Child {
  follow(viewer);
  const [{ slide, transform, element }, [pointer, point]] = [viewer, useState<DOMPointInit>()];
  useListener("pointermove", ({ offsetX: x, offsetY: y }) => point({ x, y }), element);
  useListener("pointerleave", () => point(undefined), element);
  if (!slide || !pointer) return null;
  const { x, y } = new DOMMatrix(transform).inverse().transformPoint(pointer);
  const millimetres = slide.mpp_x && slide.mpp_y && `${((x * slide.mpp_x) / 1000).toFixed(3)}, ${((y * slide.mpp_y) / 1000).toFixed(3)} mm`;
  return x >= 0 && y >= 0 && x < slide.width && y < slide.height && <div class="cursor glass">{dotted(millimetres, `${count(Math.floor(x))}, ${count(Math.floor(y))} px`)}</div>;
}
