// The results of analyses that lie over one slide.

import { signal } from "@preact/signals";
import type { Output, Run } from "../../api/analysis_types.ts";
import { asProblem, inputProblem } from "../../api/problem.ts";
import { downsampleOf, drawOverlay } from "../../pixels/overlay_resampling.ts";
import { showOnSlide } from "../../runs/result_link.ts";
import { downloads, runs, store } from "../../services.ts";
import type { Point } from "../../shapes/point.ts";
import { raise, whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import type { OverlayHandle, SlideViewer } from "../slide/slide_viewer.ts";
import { FetchedShapes } from "./fetched_shapes.ts";
import { type OverlaySource, overlaySource } from "./overlay_source.ts";
import { firstOverlaysOf, hasShapes, overlaysOf } from "../../runs/shape_outputs.ts";

const IMAGE_BYTES_MAX = 100e6;
/** A node reads smaller files of shapes in a moment. */
const PREPARED_BYTES_MIN = 2e6;
/** They contrast with pink and violet. */
export const MASK_COLOURS = { Green: "#00a37a", Blue: "#0a84ff", Yellow: "#f2b800", Black: "#101014" };

export interface Overlay {
  source: OverlaySource;
  /** 0 to 1 */
  opacity: number;
  /** Of a mask. */
  colour: string | undefined;
  isDrawn?: boolean;
  shapes?: FetchedShapes;
  image?: ImageBitmap;
  handle?: OverlayHandle;
  url?: string;
}

export class Overlays {
  readonly active = new Map<string, Overlay>();
  readonly revision = signal(0);
  /** The most recently hidden overlays, which `toggle` restores. */
  private last: OverlaySource[] = [];
  private prepared: string | undefined;

  constructor(private readonly viewer: SlideViewer) {
    whenChanged(viewer.slideRevision, () => {
      this.hideAll();
      this.last = [];
      this.prepared = undefined;
    });
    whenChanged(viewer.revision, () => {
      for (const { shapes } of this.active.values()) void shapes?.followView();
    });
  }

  /** Has a node read the slide's newest file of shapes, so that they appear at once when they are wanted. */
  prepare(): void {
    const { pipelines } = store.state;
    const ofRun = (run: Run): Output[] => overlaysOf(run, pipelines).filter((output) => hasShapes(run, output, pipelines));
    const [output] = runs.on(this.viewer.slide?.id).flatMap(ofRun);
    if (!output || output.material === this.prepared) return;
    this.prepared = output.material;
    // Showing the overlay reports what is wrong.
    downloads.touch(output.material, "shapes", PREPARED_BYTES_MIN).catch(() => undefined);
  }

  /** Shows the measurements of the shapes at this place. */
  chooseShapes(at: Point): void {
    const report = (thrown: unknown): void => void notices.show(`The shape's values cannot be shown: ${asProblem(thrown, "the node").detail}.`, "warn");
    for (const { shapes } of this.active.values()) shapes?.choose(at).catch(report);
  }

  sourcesOf(run: Run): OverlaySource[] {
    return run.state === "done" ? overlaysOf(run, store.state.pipelines).map((output) => overlaySource(run, output, store.state.pipelines)) : [];
  }

  get shown(): OverlaySource[] {
    return [...this.active.values()].map(({ source }) => source);
  }

  showOnly(run: Run): void {
    // A notice may outlast its slide.
    if (!run.inputs.includes(this.viewer.slide?.id ?? "")) return showOnSlide(run);
    this.hideAll();
    for (const output of firstOverlaysOf(run, store.state.pipelines)) void this.add(overlaySource(run, output, store.state.pipelines));
  }

  /** Hides all overlays. If none is visible, restores the last ones or shows those of the newest run. */
  toggle(): void {
    if (this.active.size > 0) return this.hideAll();
    const newest = runs.resultsOf(this.viewer.slide?.id).find((run) => this.sourcesOf(run).length > 0);
    if (this.last.length > 0) for (const source of this.last) void this.add(source);
    else if (newest) this.showOnly(newest);
    else notices.show("No results to show yet. Start an analysis first.");
  }

  async add(source: OverlaySource, opacity = source.kind === "mask" ? 0.4 : 0.8, colour = MASK_COLOURS.Green): Promise<void> {
    const [{ key, kind }, { slide }] = [source, this.viewer];
    if (this.active.has(key) || !slide) return;
    if (slide.image) return notices.show("Analysis results belong to the file's first image.");
    const overlay: Overlay = { source, opacity, colour: kind === "mask" ? colour : undefined };
    this.active.set(key, overlay);
    raise(this.revision);
    try {
      await (kind === "shapes" ? this.drawShapes(overlay) : this.drawImage(overlay));
    } catch (thrown) {
      this.fail(overlay, thrown);
    }
  }

  private fail(overlay: Overlay, thrown: unknown): void {
    if (!this.has(overlay)) return;
    this.remove(overlay.source.key);
    const problem = asProblem(thrown, "the node");
    notices.show(`The overlay cannot be shown: ${problem.detail}. ${problem.retryable ? "Try again." : problem.remedy}`, "warn");
  }

  remove(key: string): void {
    const overlay = this.active.get(key);
    if (!overlay) return;
    this.active.delete(key);
    this.last = [overlay.source];
    removeImage(overlay);
    raise(this.revision);
  }

  change(overlay: Overlay, changes: Partial<Overlay>): void {
    Object.assign(overlay, changes).handle?.setOpacity(overlay.opacity);
    if (changes.colour && overlay.image) void this.drawImage(overlay);
    raise(this.revision);
  }

  private has(overlay: Overlay): boolean {
    return this.active.get(overlay.source.key) === overlay;
  }

  private hideAll(): void {
    const all = this.shown;
    for (const { key } of all) this.remove(key);
    if (all.length > 0) this.last = all;
  }

  private async drawShapes(overlay: Overlay): Promise<void> {
    const { material } = overlay.source;
    const { source } = await downloads.find(material);
    if (!this.has(overlay)) return;
    const shapes = new FetchedShapes(this.viewer, material, source, (thrown) => this.fail(overlay, thrown));
    whenChanged(shapes.revision, () => this.change(overlay, { isDrawn: shapes.state === "outlines" || shapes.state === "dots" }));
    this.change(overlay, { shapes, handle: shapes });
    await shapes.followView();
  }

  private async drawImage(overlay: Overlay): Promise<void> {
    const image = (overlay.image ??= await loadImage(overlay.source));
    const [{ source, colour }, { slide }] = [overlay, this.viewer];
    const blob = slide && (await drawOverlay(slide, image, downsampleOf(source.geometry, image), colour));
    if (!blob || colour !== overlay.colour || !this.has(overlay)) return;
    removeImage(overlay);
    overlay.url = URL.createObjectURL(blob);
    overlay.handle = this.viewer.addOverlay(overlay.url, overlay.opacity, () => this.change(overlay, { isDrawn: true }));
  }
}

async function loadImage({ material }: OverlaySource): Promise<ImageBitmap> {
  const file = await downloads.read(material, IMAGE_BYTES_MAX);
  if (!file) throw inputProblem("The image is too large", "it is too large to display on the slide", "Download it.");
  return createImageBitmap(file);
}

function removeImage({ handle, url }: Overlay): void {
  handle?.remove();
  if (url !== undefined) URL.revokeObjectURL(url);
}
