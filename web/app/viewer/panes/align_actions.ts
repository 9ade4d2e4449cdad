// The two ways to align a compared slide: by two points that the user picks, and automatically.

import { signal } from "@preact/signals";
import type { SlideInfo } from "../../api/types.ts";
import { percent } from "../../format.ts";
import { type MaterialSource, RENDER_TIMEOUTS } from "../../pixels/material_reader.ts";
import type { Point } from "../../shapes/point.ts";
import { whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import { createContext } from "../../pixels/canvas_helpers.ts";
import type { Pane } from "./pane.tsx";
import { fromPoints, physicalScale } from "../compare/alignment.ts";
import type { Comparison, Mode } from "./comparison.ts";
import { matchTissue, type Thumbnail } from "../compare/tissue_match.ts";

const THUMBNAIL_SIDE = 384;
const THUMBNAIL_TIMEOUT_MS = 60_000;

/** Something that the user does on the slide in several steps, such as drawing or aligning. */
export interface Task {
  instruction: string;
  stop: () => void;
}

export async function alignAutomatically(pane: Pane, main: Pane, comparison: Comparison): Promise<void> {
  const [from, to] = [main.viewer.slide, pane.viewer.slide];
  if (!from || !to) return;
  notices.show("Aligning …", "plain", "align");
  const images = await Promise.all([loadThumbnail(from, main.open.source), loadThumbnail(to, pane.open.source)]);
  if (!comparison.panes.includes(pane)) return;
  const match = matchTissue(...images, physicalScale(from, to));
  if ("refusal" in match) return notices.show(`${pane.name} was not aligned: ${match.refusal}. Use two points, or move the slides separately.`, "warn", "align");
  comparison.align(pane, match.alignment);
  if (comparison.mode === "separate") comparison.setMode("together");
  notices.show(`Aligned: ${percent(Math.min(1, match.overlap))} of the tissue overlaps.`, "plain", "align");
}

async function loadThumbnail(slide: SlideInfo, source: MaterialSource): Promise<Thumbnail> {
  const wanted = Math.ceil(slide.width * Math.min(1, THUMBNAIL_SIDE / Math.max(slide.width, slide.height)));
  const path = `/iiif/3/${slide.id}/full/${wanted},/0/default.png?image=${slide.image ?? 0}`;
  const image = await source.image(path, AbortSignal.timeout(THUMBNAIL_TIMEOUT_MS), RENDER_TIMEOUTS);
  const { naturalWidth: width, naturalHeight: height } = image;
  const context = createContext(width, height);
  context.drawImage(image, 0, 0);
  return { width, height, data: context.getImageData(0, 0, width, height).data, downsample: slide.width / width };
}

/** Asks for a landmark on the open slide and on the compared one, twice. Meanwhile the slides move separately. */
export class PointAligner {
  private current: { pane: Pane; mode: Mode; release: (() => void)[] } | undefined;
  readonly task = signal<Task | undefined>(undefined);

  constructor(
    private readonly comparison: Comparison,
    private readonly main: Pane,
  ) {
    whenChanged(comparison.revision, () => {
      if (this.current && (comparison.mode !== "separate" || !comparison.panes.includes(this.current.pane))) this.stop();
    });
  }

  start(pane: Pane): void {
    this.stop();
    const { mode } = this.comparison;
    this.comparison.setMode("separate");
    for (const { editor } of [this.main, ...this.comparison.panes]) editor.setTool("select");
    const release = [this.main, pane].map((one) => one.viewer.gestures.add({ click: (at) => one === this.expected(pane) && this.pick(pane, at), takesDoubleClick: () => true }));
    this.current = { pane, mode, release };
    this.ask(pane);
  }

  readonly stop = (): void => {
    const { current, comparison } = this;
    if (!current) return;
    this.current = undefined;
    for (const release of current.release) release();
    this.main.landmarks.value = current.pane.landmarks.value = [];
    this.task.value = undefined;
    if (comparison.mode === "separate") comparison.setMode(current.mode, false);
  };

  private expected(pane: Pane): Pane {
    return this.main.landmarks.value.length === pane.landmarks.value.length ? this.main : pane;
  }

  private ask(pane: Pane): void {
    const next = this.expected(pane);
    const wanted = next === pane ? "the same place" : pane.landmarks.value.length === 0 ? "a landmark" : "a second, distant landmark";
    this.task.value = {
      get instruction() {
        return `Click ${wanted} on ${next.name}.`;
      },
      stop: this.stop,
    };
    next.viewer.focus();
  }

  private pick(pane: Pane, at: Point): void {
    const { landmarks } = this.expected(pane);
    landmarks.value = [...landmarks.value, at];
    const [[from1, from2], [to1, to2]] = [this.main.landmarks.value, pane.landmarks.value];
    if (!from1 || !to1 || !from2 || !to2) return this.ask(pane);
    this.stop();
    const alignment = fromPoints([from1, from2], [to1, to2]);
    if (!alignment) return notices.show("Not aligned: the two landmarks are too close together. Choose distant ones.", "warn", "align");
    this.comparison.align(pane, alignment);
    if (this.comparison.mode === "separate") this.comparison.setMode("together");
  }
}
