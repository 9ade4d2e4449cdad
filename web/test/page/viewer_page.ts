// Operates the viewer as a user does, and reads what it shows.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import axe from "axe-core";
import type { Locator, Page } from "playwright-core";
import type { Annotation } from "../../app/shapes/annotation.ts";
import type { Point } from "../../app/shapes/point.ts";
import { parsePosition } from "../../app/viewer/slide/position_encoding.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { eventually } from "./waiting.ts";

export const MAIN = ".slide-pane:first-child .openseadragon-canvas canvas";
export const SECOND = ".slide-pane:nth-child(2) .openseadragon-canvas canvas";
export const ANNOTATIONS = ".annotation-layer canvas:first-child";

export function assertNear(actual: number[], expected: number[], tolerance: number): void {
  assert.ok(expected.every((value, at) => Math.abs((actual[at] ?? NaN) - value) <= tolerance), `${actual} is not near ${expected}`);
}

export class ViewerPage {
  constructor(readonly page: Page) {}

  button(name: string): Locator {
    return this.page.locator(".viewer").getByRole("button", { name, exact: true });
  }

  address(key: string): string {
    return new URLSearchParams(new URL(this.page.url()).hash.slice(1)).get(key) ?? "";
  }

  async press(...keys: string[]): Promise<void> {
    for (const key of keys) await this.page.keyboard.press(key);
  }

  async fill(label: string, text: string): Promise<void> {
    const field = this.page.locator(".dock").getByLabel(label, { exact: true }).first();
    await field.fill(text);
    await field.blur();
  }

  /** Waits until every pane is drawn at its present size. */
  async resized(): Promise<void> {
    await this.page.waitForFunction(() =>
      [...document.querySelectorAll<HTMLCanvasElement>(".slide-pane .canvas canvas")].every(
        (canvas) => canvas.width === canvas.clientWidth && canvas.height === canvas.clientHeight,
      ),
    );
  }

  /** Clicks places of an unrotated slide that is shown at the position in the address. */
  async click(points: Point[], canvas = MAIN): Promise<void> {
    for (const point of await this.onScreen(points, canvas)) await this.page.mouse.click(...point);
  }

  async drag(points: Point[], canvas = MAIN): Promise<void> {
    const { mouse } = this.page;
    for (const [index, point] of (await this.onScreen(points, canvas)).entries()) {
      await mouse.move(...point);
      if (index === 0) await mouse.down();
    }
    await mouse.up();
  }

  async onScreen(points: Point[], canvas = MAIN): Promise<Point[]> {
    await this.resized();
    const [box, view] = [await this.page.locator(canvas).boundingBox(), parsePosition(new URL(this.page.url()).hash)];
    assert.ok(box && view);
    const [left, top] = [Math.floor(box.x + box.width / 2), Math.floor(box.y + box.height / 2)];
    return points.map(([x, y]) => [left + (x - view.x) * view.zoom, top + (y - view.y) * view.zoom]);
  }

  async expectTexts(selector: string, texts: string[]): Promise<void> {
    const read = async (): Promise<string[]> => (await this.page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, " ").trim());
    await eventually(async () => assert.deepEqual(await read(), texts));
  }

  /** `offset` is in screen pixels from the canvas's centre. The tolerance is for JPEG. */
  async expectColour(canvas: string, colour: number[], offset: Point = [0, 0]): Promise<void> {
    const read = (element: HTMLCanvasElement, [x, y]: Point): number[] => [
      ...element.getContext("2d")!.getImageData(element.width / 2 + x, element.height / 2 + y, 1, 1).data,
    ];
    await eventually(async () => assertNear(await this.page.locator(canvas).evaluate(read, offset), colour, 5));
  }

  async download(button: string): Promise<{ name: string; bytes: Buffer }> {
    const [download] = await Promise.all([this.page.waitForEvent("download"), this.button(button).click()]);
    return { name: download.suggestedFilename(), bytes: readFileSync(await download.path()) };
  }

  async exported(): Promise<Annotation[]> {
    return (JSON.parse(String((await this.download("Export")).bytes)) as { features: Annotation[] }).features;
  }

  async import(text: string): Promise<void> {
    await this.page.locator(".dock [type=file]").setInputFiles({ name: "annotations.geojson", mimeType: "application/geo+json", buffer: Buffer.from(text) });
  }

  /** Runs axe on the viewer in both colour schemes. */
  async expectAccessible(name: string): Promise<void> {
    if (!(await this.page.evaluate(() => "axe" in window))) await this.page.evaluate(axe.source);
    for (const colorScheme of ["dark", "light"] as const) {
      await this.page.emulateMedia({ colorScheme });
      const findings = await this.page.evaluate(async () => {
        const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(".viewer, .panel[aria-label=Slide]", { resultTypes: ["violations"] });
        return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
      });
      assert.deepEqual(findings, []);
    }
    await screenshot(this.page, name);
  }
}
