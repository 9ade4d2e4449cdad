// Turns a slide's label. Files do not say which way is up, but a scanner photographs all labels the same way, so the
// browser remembers the turn for each scanner.

import type { SlideInfo } from "../api/types.ts";

const SCANNER_PROPERTY = /scanscope id|serial|tiff\.model/i;

function keyOf({ vendor, properties }: SlideInfo): string {
  return `microtome.label-turns.${vendor}.${Object.entries(properties).find(([name]) => SCANNER_PROPERTY.test(name))?.[1] ?? ""}`;
}

/** In quarters, clockwise. */
export function labelTurns(image: HTMLImageElement, slide: SlideInfo): number {
  // A label is wider than tall, and Aperio scanners photograph it with its top to the left. The demo draws it upright.
  const sideways = slide.vendor === "aperio" && image.naturalHeight > image.naturalWidth && !keyOf(slide).endsWith(".SYNTHETIC");
  return Number(localStorage.getItem(keyOf(slide)) ?? sideways) & 3;
}

export function turnLabel(image: HTMLImageElement, slide: SlideInfo): void {
  localStorage.setItem(keyOf(slide), String((labelTurns(image, slide) + 1) % 4));
}
