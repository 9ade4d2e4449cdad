// Checks that a mask is aligned with the slide.

import type { Page } from "playwright-core";
import type { Material, SlideInfo } from "../../app/api/types.ts";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";

declare global {
  interface Window {
    mask: ImageData;
  }
}

/** Sampling interval in screen pixels, on both axes. */
const STEP = 5;

/** Loads the original mask into the page, for the two functions below. */
export async function loadMask(page: Page, mask: Material): Promise<void> {
  const url = `${mask.replicas.find((replica) => replica.live)?.url}/v1/materials/${mask.id}/file`;
  await page.evaluate(async (address) => {
    const bitmap = await createImageBitmap(await (await fetch(address)).blob());
    const context = new OffscreenCanvas(bitmap.width, bitmap.height).getContext("2d")!;
    context.drawImage(bitmap, 0, 0);
    window.mask = context.getImageData(0, 0, bitmap.width, bitmap.height);
  }, url);
}

/** Returns the mask's rightmost white point in slide pixels, where a scaling error is most visible. */
export async function rightmostPoint(page: Page, { width, height }: SlideInfo): Promise<{ x: number; y: number }> {
  const at = await page.evaluate(() => {
    const { data, width: columns, height: rows } = window.mask;
    for (let column = columns - 1; column >= 0; column -= 1) {
      for (let row = 0; row < rows; row += 1) {
        if ((data[4 * (row * columns + column)] ?? 0) > 127)
          return { x: (column + 0.5) / columns, y: (row + 0.5) / rows };
      }
    }
    throw new Error("the mask is black");
  });
  return { x: Math.round(at.x * width), y: Math.round(at.y * height) };
}

/**
 * Waits until the canvas has the mask's colour exactly where the mask is white. Edges are skipped, because they are
 * blended. The mask must be opaque, and the view must include both white and black areas.
 */
export async function waitForMaskInPlace(page: Page, canvas: string, slide: SlideInfo, colour: string): Promise<void> {
  const wanted = [1, 3, 5].map((at) => Number.parseInt(colour.slice(at, at + 2), 16));
  await page.waitForFunction(
    ({ canvas: selector, width, height, wanted: rgb, step }) => {
      const element = document.querySelector<HTMLCanvasElement>(selector);
      const params = new URLSearchParams(location.hash.slice(1));
      if (!element || !params.has("zoom")) return false;
      const { data: mask, width: columns, height: rows } = window.mask;
      const pixels = element.getContext("2d")!.getImageData(0, 0, element.width, element.height).data;
      const [x, y, zoom] = ["x", "y", "zoom"].map((key) => Number(params.get(key))) as [number, number, number];
      const isWhite = (column: number, row: number): boolean => (mask[4 * (row * columns + column)] ?? 0) > 127;
      // Radius that must be uniform: one mask pixel plus two screen pixels.
      const near = 1 + Math.ceil((2 / zoom / width) * columns);
      const isUniform = (column: number, row: number, as: boolean): boolean => {
        for (let dy = -near; dy <= near; dy += 1) {
          for (let dx = -near; dx <= near; dx += 1) if (isWhite(column + dx, row + dy) !== as) return false;
        }
        return true;
      };
      const seen = { white: 0, black: 0, wrong: 0 };
      for (let down = 0; down < element.height; down += step) {
        for (let across = 0; across < element.width; across += step) {
          const column = Math.floor(((x + (across + 0.5 - element.width / 2) / zoom) / width) * columns);
          const row = Math.floor(((y + (down + 0.5 - element.height / 2) / zoom) / height) * rows);
          if (column < near || row < near || column >= columns - near || row >= rows - near) continue;
          const is = isWhite(column, row);
          if (!isUniform(column, row, is)) continue;
          const at = 4 * (down * element.width + across);
          const has = rgb.every((value, channel) => Math.abs((pixels[at + channel] ?? 0) - value) < 12);
          seen[is ? "white" : "black"] += 1;
          if (has !== is) seen.wrong += 1;
        }
      }
      return seen.white > 100 && seen.black > 100 && seen.wrong === 0;
    },
    { canvas, width: slide.width, height: slide.height, wanted, step: STEP },
    { timeout: TIMEOUT_MS, polling: 500 },
  );
}
