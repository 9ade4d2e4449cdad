// Shades in the overview what this reader has had sharp on the screen, and how closely.

import { SealedStorage, sealingKey } from "../../api/sealed_storage.ts";
import { createContext } from "../../pixels/canvas_helpers.ts";
import { whenChanged } from "../../signals.ts";
import { isLookedAt } from "./seen.ts";
import type { SlideViewer } from "./slide_viewer.ts";

/** Along the slide's longer side. A screen at 40× covers about three. */
const CELLS = 256;
/** The least magnification of each shade. */
const POWERS = [2, 5, 10, 20];
/** For a slide without a scale. */
const ASSUMED_POWER = 20;
const SHADE = [0, 150, 90];
const OPACITY_PER_LEVEL = 40;
const SAMPLE_EVERY_MS = 250;
const SLIDES_MAX = 100;

const storage = new SealedStorage(localStorage, "trail", SLIDES_MAX);

export class Trail {
  private readonly context = createContext(1, 1);
  /** By row and column, how many of `POWERS` were reached. */
  private levels = new Uint8Array();
  private name = "";
  private lastView = "";
  private timer: ReturnType<typeof setInterval> | undefined;

  constructor(
    private readonly viewer: SlideViewer,
    overview: HTMLElement | undefined,
  ) {
    overview?.setAttribute("title", "Green: what you have looked at. Darker is closer.");
    overview?.append(Object.assign(this.context.canvas, { className: "trail" }));
    overview?.append(Object.assign(document.createElement("span"), { className: "trail-key", textContent: "seen" }));
    whenChanged(viewer.slideRevision, () => this.open());
  }

  private open(): void {
    const { id, image = 0, width = 1, height = 1 } = this.viewer.slide ?? {};
    const { canvas } = this.context;
    canvas.width = Math.ceil((CELLS * width) / Math.max(width, height));
    canvas.height = Math.ceil((CELLS * height) / Math.max(width, height));
    this.levels = new Uint8Array(canvas.width * canvas.height);
    this.name = `${id} ${image}`;
    this.lastView = "";
    clearInterval(this.timer);
    if (id) this.timer = setInterval(() => this.sample(), SAMPLE_EVERY_MS);
  }

  private sample(): void {
    const view = String(this.viewer.transform);
    if (!sealingKey.value || !isLookedAt(this.viewer) || view === this.lastView) return;
    // Not before, because it would delay the first tiles.
    if (this.lastView === "") this.show();
    this.lastView = view;
    if (!this.addView()) return;
    this.show();
    try {
      storage.setItem(this.name, encode(this.levels));
    } catch {
      // Without room, the trail lasts while the slide is open.
    }
  }

  /** Returns whether a cell has changed. */
  private addView(): boolean {
    const { slide, transform, size, zoom, nativeMagnification = ASSUMED_POWER } = this.viewer;
    const { width, height } = this.context.canvas;
    if (!slide) return false;
    const level = POWERS.filter((power) => zoom * nativeMagnification > 0.97 * power).length;
    const { a, b, c, d, e, f } = new DOMMatrix(transform)
      .scale(slide.width / width, slide.height / height)
      .translate(0.5, 0.5);
    let hasChanged = false;
    this.levels.forEach((before, at) => {
      const x = a * (at % width) + c * Math.floor(at / width) + e;
      const y = b * (at % width) + d * Math.floor(at / width) + f;
      if (before >= level || x < 0 || y < 0 || x > size.x || y > size.y) return;
      this.levels[at] = level;
      hasChanged = true;
    });
    return hasChanged;
  }

  /** Takes in what is stored, to which another tab or pane may have added. */
  private show(): void {
    const stored = decode(storage.getItem(this.name) ?? "");
    const image = new ImageData(this.context.canvas.width, this.context.canvas.height);
    this.levels = this.levels.map((level, at) => Math.max(level, Number(stored[at] ?? 0)));
    this.levels.forEach((level, at) => {
      image.data.set(SHADE, 4 * at);
      image.data[4 * at + 3] = level * OPACITY_PER_LEVEL;
    });
    this.context.putImageData(image, 0, 0);
  }
}

/** Each run of equal cells becomes its level and its length. */
function encode(levels: Uint8Array): string {
  return levels.join("").replace(/0+|1+|2+|3+|4+/g, (run) => `${run[0]}${run.length},`);
}

function decode(text: string): string {
  return text.replace(/(\d)(\d+),/g, (_, level: string, length: string) => level.repeat(Number(length)));
}
