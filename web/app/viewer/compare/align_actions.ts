// The two ways to align a compared slide: by two points that the user picks, and automatically.

import type { SlideInfo } from "../../api/types.ts";
import { h } from "../../dom.ts";
import { percent } from "../../format.ts";
import { type MaterialSource, RENDER_TIMEOUTS } from "../../pixels/material_reader.ts";
import type { ViewerDeps } from "../deps.ts";
import { createContext } from "../canvas_helpers.ts";
import type { Point } from "../position_encoding.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import { fromPoints, physicalScale } from "./alignment.ts";
import type { Comparison, Mode } from "./comparison.ts";
import type { Pane } from "./pane.ts";
import { type Thumbnail, matchTissue } from "./tissue_match.ts";

const THUMBNAIL_SIDE = 384;
const THUMBNAIL_TIMEOUT_MS = 60_000;

export async function alignAutomatically(pane: Pane, comparison: Comparison, { layout, open, notices }: ViewerDeps): Promise<void> {
  const [from, to] = [layout.viewer.slide, pane.viewer.slide];
  if (!from || !to) return;
  notices.show("Aligning …", "plain", "align");
  const images = await Promise.all([loadThumbnail(from, open.source), loadThumbnail(to, pane.open.source)]);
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
  private picked: { viewer: SlideViewer; at: Point; pin: HTMLElement }[] = [];

  constructor(
    private readonly comparison: Comparison,
    private readonly deps: ViewerDeps,
  ) {
    comparison.onChange(() => {
      if (this.current && (comparison.mode !== "separate" || !comparison.panes.includes(this.current.pane))) this.stop();
    });
    deps.layout.onChange(() => this.placePins());
  }

  start(pane: Pane): void {
    this.stop();
    const { mode } = this.comparison;
    this.comparison.setMode("separate");
    const release = [this.deps.layout.viewer, pane.viewer].map((viewer) =>
      viewer.gestures.add({ click: (at) => this.pick(pane, viewer, at), takesDoubleClick: () => true }),
    );
    this.current = { pane, mode, release };
    this.ask(pane);
  }

  private readonly stop = (): void => {
    const { current, comparison } = this;
    if (!current) return;
    this.current = undefined;
    for (const release of current.release) release();
    for (const { pin } of this.picked.splice(0)) pin.remove();
    this.deps.layout.setTask(undefined);
    if (comparison.mode === "separate") comparison.setMode(current.mode, false);
  };

  private expected(pane: Pane): SlideViewer {
    return this.picked.length % 2 === 0 ? this.deps.layout.viewer : pane.viewer;
  }

  private ask(pane: Pane): void {
    const { layout } = this.deps;
    const same = `the same place on ${pane.name}`;
    const wanted = [`a landmark on ${layout.title}`, same, `a second, distant landmark on ${layout.title}`, same];
    layout.setTask({ instruction: `Click ${wanted[this.picked.length]}.`, stop: this.stop });
    this.expected(pane).focus();
  }

  private pick(pane: Pane, viewer: SlideViewer, at: Point): void {
    if (viewer !== this.expected(pane)) return;
    const pin = h("span", { class: "landmark" });
    viewer.element.after(pin);
    this.picked.push({ viewer, at, pin });
    this.placePins();
    const [from1, to1, from2, to2] = this.picked.map((point) => point.at);
    if (!from1 || !to1 || !from2 || !to2) return this.ask(pane);
    this.stop();
    const alignment = fromPoints([from1, from2], [to1, to2]);
    if (!alignment) return this.deps.notices.show("Not aligned: the two landmarks are too close together. Choose distant ones.", "warn", "align");
    this.comparison.align(pane, alignment);
    if (this.comparison.mode === "separate") this.comparison.setMode("together");
  }

  private placePins(): void {
    for (const { viewer, at, pin } of this.picked) {
      const { x, y } = new DOMMatrix(viewer.transform).transformPoint({ x: at[0], y: at[1] });
      pin.style.translate = `${x}px ${y}px`;
    }
  }
}
