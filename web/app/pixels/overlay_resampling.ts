// Redraws overlay images to cover the slide exactly, without blending class colours when they are enlarged.

import type { SlideInfo } from "../api/types.ts";

/** In pixels. */
export interface Size {
  width: number;
  height: number;
}

/** The minimum keeps edges sharp, and the maximum limits memory use. */
const SIDE_MIN = 2_048;
const SIDE_MAX = 4_096;

/** Names of outputs that are whole-slide overlays. */
const OVERLAY = /(^|-)(mask|overlay)$/;

export function isOverlay(output: { name: string }): boolean {
  return OVERLAY.test(output.name);
}

/** A mask is white where something was detected and black elsewhere. The page chooses its colour. */
export function isMask(output: { name: string }): boolean {
  return output.name.endsWith("mask");
}

export interface OverlayGeometry extends Size {
  /** Size of the image on the canvas. Its last cells may extend past the slide's edge. */
  drawn: Size;
}

/** Computes the size of a canvas that covers the slide exactly, and the size of the image on it. */
export function planOverlay(slide: Size, image: Size, downsample: number | undefined): OverlayGeometry {
  const cell = {
    width: downsample ?? slide.width / image.width,
    height: downsample ?? slide.height / image.height,
  };
  const cells = { width: slide.width / cell.width, height: slide.height / cell.height };
  const longest = Math.max(cells.width, cells.height);
  // Use an integer scale, so that all cells are the same size.
  const scale = longest > SIDE_MAX ? SIDE_MAX / longest : Math.max(1, Math.ceil(SIDE_MIN / longest));
  const width = Math.max(1, Math.round(cells.width * scale));
  const height = Math.max(1, Math.round(cells.height * scale));
  const drawn = { width: (width * image.width) / cells.width, height: (height * image.height) / cells.height };
  return { width, height, drawn };
}

/** Returns the level-0 pixels per image pixel, if `geometry` from a run's result specifies it for an image of this size. */
export function downsampleOf(geometry: unknown, image: Size): number | undefined {
  const shape = (geometry ?? {}) as Partial<Size & { downsample: number }>;
  const sizeMatches = shape.width === image.width && shape.height === image.height;
  return sizeMatches && typeof shape.downsample === "number" && shape.downsample > 0 ? shape.downsample : undefined;
}

/** Renders an image that covers the slide exactly. `colour` is the mask colour, as `#rrggbb`. */
export async function drawOverlay(
  slide: SlideInfo,
  image: ImageBitmap,
  downsample: number | undefined,
  colour: string | undefined,
): Promise<Blob> {
  const { width, height, drawn } = planOverlay(slide, image, downsample);
  const canvas = new OffscreenCanvas(width, height);
  const context = canvas.getContext("2d");
  if (!context) throw new Error("the browser does not have enough memory for an image of this size");
  context.imageSmoothingEnabled = drawn.width < image.width;
  context.drawImage(colour === undefined ? image : tinted(image, colour), 0, 0, drawn.width, drawn.height);
  return canvas.convertToBlob();
}

/** Maps white to the colour and black to transparent. */
function tinted(mask: ImageBitmap, colour: string): OffscreenCanvas {
  const { width, height } = mask;
  const canvas = new OffscreenCanvas(width, height);
  const context = canvas.getContext("2d", { willReadFrequently: true });
  if (!context) return canvas;
  context.drawImage(mask, 0, 0);
  const image = context.getImageData(0, 0, width, height);
  const rgb = Number.parseInt(colour.slice(1), 16);
  const { data } = image;
  for (let i = 0; i < data.length; i += 4) {
    const covered = ((data[i] ?? 0) * (data[i + 3] ?? 0)) / 255;
    data[i] = rgb >> 16;
    data[i + 1] = (rgb >> 8) & 255;
    data[i + 2] = rgb & 255;
    data[i + 3] = covered;
  }
  context.putImageData(image, 0, 0);
  return canvas;
}
