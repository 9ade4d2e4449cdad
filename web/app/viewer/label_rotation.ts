// Turns a slide's label. Files do not say which way is up, but a scanner photographs all labels the same way, so the
// browser remembers the turn for each scanner.

import type { SlideInfo } from "../api/types.ts";
import { createContext } from "./canvas_helpers.ts";
import { iconButton } from "./panel_widgets.ts";

const SCANNER_PROPERTY = /scanscope id|serial|tiff\.model/i;

/** Applies the remembered turn to a loaded image, and returns the button that changes it. */
export function turnableLabel(image: HTMLImageElement, slide: SlideInfo): HTMLElement {
  const scanner = Object.entries(slide.properties).find(([name]) => SCANNER_PROPERTY.test(name))?.[1] ?? "";
  const key = `microtome.label-turns.${slide.vendor}.${scanner}`;
  const { naturalWidth: width, naturalHeight: height } = image;
  const original = createContext(width, height);
  original.drawImage(image, 0, 0);
  // A label is wider than tall, and Aperio scanners photograph it with its top to the left. The demo draws it upright.
  const sideways = slide.vendor === "aperio" && height > width && scanner !== "SYNTHETIC";
  let turns = Number(localStorage.getItem(key) ?? sideways) & 3;
  const draw = (): void => {
    const context = turns % 2 === 0 ? createContext(width, height) : createContext(height, width);
    context.translate(context.canvas.width / 2, context.canvas.height / 2);
    context.rotate((turns * Math.PI) / 2);
    context.drawImage(original.canvas, -width / 2, -height / 2);
    image.src = context.canvas.toDataURL();
  };
  if (turns !== 0) draw();
  return iconButton("rotateRight", "Turn the labels of this scanner", () => {
    turns = (turns + 1) % 4;
    draw();
    localStorage.setItem(key, String(turns));
  });
}
