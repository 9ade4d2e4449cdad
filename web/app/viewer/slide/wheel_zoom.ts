// Zooms by how far a wheel or two fingers have moved. OpenSeadragon counts events, of which a trackpad sends dozens.

import type OpenSeadragon from "openseadragon";

const ZOOM_PER_NOTCH = 1.3;
/** By the event's `deltaMode`: in pixels, lines and pages. */
const NOTCH_SIZES = [100, 3, 1];
/** Browsers report a pinch as a wheel with Ctrl, in small steps. */
const PINCH_GAIN = 4;
const NOTCHES_MAX = 4;

export function zoomByWheel(osd: OpenSeadragon.Viewer): void {
  // It would drop events that follow each other closely.
  Object.assign(osd, { minScrollDeltaTime: -1 });
  osd.addHandler("canvas-scroll", (event) => {
    event.preventDefaultAction = true;
    const { deltaMode, deltaX, deltaY, ctrlKey } = event.originalEvent as WheelEvent;
    if (Math.abs(deltaX) > Math.abs(deltaY)) return;
    let notches = Math.min(NOTCHES_MAX, Math.abs(deltaY) / (NOTCH_SIZES[deltaMode] ?? 1));
    if (ctrlKey) notches = Math.min(1, notches * PINCH_GAIN);
    osd.viewport
      .zoomBy(ZOOM_PER_NOTCH ** (-Math.sign(deltaY) * notches), osd.viewport.pointFromPixel(event.position, true))
      .applyConstraints();
  });
}
