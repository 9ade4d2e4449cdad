// Shows the shapes of a stored GeoJSON file, of which it fetches only those in view.

import { signal } from "@preact/signals";
import type { BBox } from "rbush";
import type { ShapeAtPlace, ShapeCounts, ShapeDetails, ShapeProgress } from "../../api/generated.ts";
import { asProblem } from "../../api/problem.ts";
import type { Rgb } from "../../pixels/adjustment.ts";
import type { MaterialSource } from "../../pixels/material_reader.ts";
import type { Annotation } from "../../shapes/annotation.ts";
import type { Point } from "../../shapes/point.ts";
import { raise } from "../../signals.ts";
import { ShapeLayer, ShapeSet } from "../annotations/shape_overlay.ts";
import type { OverlayHandle, SlideViewer } from "../slide/slide_viewer.ts";
import { coloursOf, WindowDecoder } from "./shape_window.ts";

/** A window reaches beyond the view by this share on each side, so that small movements need no request. */
const MARGIN = 0.15;
const RETRY_AFTER_MS = 3_000;
/** So many outlines are decoded before the page may do something else. */
const OUTLINES_PER_STEP = 5_000;
const CLICK_TOLERANCE_PX = 4;
const TOLERANCE_MAX = 65_535;
const COORDINATE_MAX = 1e9;

interface View extends BBox {
  /** A pixel of the screen covers at least 2 to this power of pixels of level 0. */
  level: number;
}

export class FetchedShapes implements OverlayHandle {
  /** Of the whole file. */
  counts: ShapeCounts | undefined;
  /** Of the classes. */
  colours: Rgb[] = [];
  state: "loading" | "retrying" | "outlines" | "dots" = "loading";
  /** Set while the node reads the file. */
  percentRead: number | undefined;
  /** The shape that was clicked. */
  chosen: ShapeDetails | undefined;
  readonly revision = signal(0);
  private readonly layer: ShapeLayer;
  private readonly removal = new AbortController();
  private choice = new AbortController();
  private loaded: View | undefined;
  private isFetching = false;

  constructor(
    private readonly viewer: SlideViewer,
    private readonly material: string,
    private readonly source: MaterialSource,
    /** Gives up the overlay, when trying again would not help. */
    private readonly fail: (thrown: unknown) => void,
  ) {
    this.layer = new ShapeLayer(viewer);
  }

  setOpacity(opacity: number): void {
    this.layer.setOpacity(opacity);
  }

  remove(): void {
    this.removal.abort();
    this.choice.abort();
    this.layer.remove();
  }

  /** Fetches the shapes of the place to which the view moves, one request at a time. */
  async followView(): Promise<void> {
    if (this.isFetching) return;
    this.isFetching = true;
    for (let view = this.missingView(); view; view = this.missingView()) {
      try {
        await this.load(view);
      } catch (thrown) {
        if (this.removal.signal.aborted) return;
        if (!asProblem(thrown, "the node").retryable) return this.fail(thrown);
        this.setState("retrying");
        // What is drawn may lack a part of the view.
        this.loaded = undefined;
        await pause(RETRY_AFTER_MS);
      }
    }
    this.isFetching = false;
  }

  /** Chooses the shape at this place, or none. */
  async choose(at: Point | undefined): Promise<void> {
    this.choice.abort();
    this.choice = new AbortController();
    const { signal } = this.choice;
    this.setChosen(undefined);
    if (!at) return;
    const tolerance = Math.min(TOLERANCE_MAX, Math.ceil(CLICK_TOLERANCE_PX / this.viewer.zoom));
    try {
      const answer = await this.ask(`/at?x=${whole(at[0])}&y=${whole(at[1])}&tolerance=${tolerance}`, signal);
      if (!signal.aborted) this.setChosen(parseJson<ShapeAtPlace>(answer).shape ?? undefined);
    } catch (thrown) {
      if (!signal.aborted) throw thrown;
    }
  }

  private setChosen(chosen: ShapeDetails | undefined): void {
    this.chosen = chosen;
    const coordinates = (chosen?.paths ?? []) as Point[][];
    const outline: Annotation = {
      type: "Feature",
      id: "chosen",
      geometry: { type: "MultiLineString", coordinates },
      properties: { objectType: "detection", color: this.colours[chosen?.class ?? 0], isSimplified: true },
    };
    this.layer.highlight(coordinates.length > 0 ? outline : undefined);
    raise(this.revision);
  }

  private setState(state: FetchedShapes["state"]): void {
    this.state = state;
    raise(this.revision);
  }

  private missingView(): View | undefined {
    const view = targetView(this.viewer, 0);
    if (!view || this.removal.signal.aborted || (this.loaded && covers(this.loaded, view))) return undefined;
    return targetView(this.viewer, MARGIN);
  }

  private async load(view: View): Promise<void> {
    if (this.state !== "retrying") this.setState("loading");
    const { signal } = this.removal;
    const window = { x: view.minX, y: view.minY, width: view.maxX - view.minX, height: view.maxY - view.minY };
    const query = `x=${window.x}&y=${window.y}&width=${window.width}&height=${window.height}`;
    const [bytes, counts] = await Promise.all([
      this.ask(`/window?${query}&downsample=${2 ** Math.max(0, view.level)}`, signal),
      this.counts ?? this.ask("", signal).then(parseJson<ShapeCounts>),
    ]);
    if (!this.counts) this.colours = coloursOf(counts.classes);
    this.counts = counts;
    const decoder = new WindowDecoder(bytes, window, this.colours);
    const dots = decoder.dots();
    const shapes = new ShapeSet(counts.shapes);
    while (!decoder.isDone) {
      shapes.add(decoder.nextOutlines(OUTLINES_PER_STEP));
      if (!decoder.isDone) await pause(0);
    }
    signal.throwIfAborted();
    this.layer.show(shapes, dots);
    this.loaded = view;
    this.setState(dots ? "dots" : "outlines");
  }

  /** The node answers 202, after a second, for as long as it reads the file. */
  private async ask(rest: string, signal: AbortSignal): Promise<Uint8Array> {
    for (;;) {
      const { status, bytes } = await this.source.answer(`/v1/materials/${this.material}/shapes${rest}`, signal);
      this.percentRead = status === 202 ? parseJson<ShapeProgress>(bytes).percent : undefined;
      if (status !== 202) return bytes;
      raise(this.revision);
    }
  }
}

function targetView({ position, size }: SlideViewer, margin: number): View | undefined {
  if (!position || !(position.zoom > 0 && size.x > 0)) return undefined;
  const angle = (position.rotation * Math.PI) / 180;
  const cos = Math.abs(Math.cos(angle));
  const sin = Math.abs(Math.sin(angle));
  const reach = (0.5 + margin) / position.zoom;
  const across = (size.x * cos + size.y * sin) * reach;
  const down = (size.x * sin + size.y * cos) * reach;
  return {
    minX: whole(position.x - across),
    minY: whole(position.y - down),
    maxX: whole(position.x + across),
    maxY: whole(position.y + down),
    // A zoom that is a power of two must not waver between two levels.
    level: Math.floor(0.01 - Math.log2(position.zoom)),
  };
}

function covers(outer: View, inner: View): boolean {
  const encloses =
    outer.minX <= inner.minX && outer.minY <= inner.minY && outer.maxX >= inner.maxX && outer.maxY >= inner.maxY;
  return encloses && outer.level === inner.level;
}

function whole(coordinate: number): number {
  return Math.max(-COORDINATE_MAX, Math.min(COORDINATE_MAX, Math.round(coordinate)));
}

function parseJson<T>(bytes: Uint8Array): T {
  return JSON.parse(new TextDecoder().decode(bytes)) as T;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
