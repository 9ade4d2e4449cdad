// Manages the analysis overlays on the slide, and their legends.

import { Problem, asProblem } from "../api/problem.ts";
import type { Output, Run } from "../api/analysis_types.ts";
import { linkResults } from "../api/credential_storage.ts";
import { h, setVisible } from "../dom.ts";
import type { Downloads } from "../live/downloads.ts";
import type { State, Store } from "../live/store.ts";
import { downsampleOf, drawOverlay } from "../pixels/overlay_resampling.ts";
import { onAddress, readAddress, writeAddress } from "../viewer/url_fragment.ts";
import { addShapeOverlay } from "../viewer/annotations/shape_overlay.ts";
import type { OverlayHandle, SlideViewer } from "../viewer/slide_viewer.ts";
import { LegendCard, type OverlayStyle } from "./legend_card.ts";
import type { Notices } from "./notices.ts";
import { type OverlaySource, overlayKey, overlaySource, parseOverlaySources } from "./overlay_source.ts";
import { loadShapes, overlaysOf } from "./shape_outputs.ts";

const IMAGE_BYTES_MAX = 100e6;
const OPACITY = { mask: 0.4, overlay: 0.8 };

interface ActiveOverlay {
  source: OverlaySource;
  card: LegendCard;
  opacity: number;
  colour: string | undefined;
  image?: ImageBitmap;
  handle?: OverlayHandle;
  url?: string;
  /** Incremented on each redraw, so that stale results are discarded. */
  generation: number;
}

export interface OverlayDeps {
  store: Store<State>;
  viewer: SlideViewer;
  downloads: Downloads;
  notices: Notices;
}

export class Overlays {
  /** The legend. It is inside the viewer area, so that it stays visible in full screen. */
  readonly element = h("section", { class: "legend glass", "aria-label": "Overlays", hidden: true });
  private readonly active = new Map<string, ActiveOverlay>();
  /** The most recently hidden overlays, which `toggle` restores. */
  private last: OverlaySource[] = [];
  private pendingRun: Run | undefined;
  /** Overlays named in the address, until the runs and pipelines are loaded. */
  private linked: string[] = [];
  private readonly listeners = new Set<() => void>();

  constructor(private readonly deps: OverlayDeps) {
    deps.store.watch(["slide"], ({ slide }) => {
      this.hideAll();
      this.last = [];
      const { pendingRun } = this;
      if (slide === undefined || pendingRun === undefined) return;
      this.pendingRun = undefined;
      if (pendingRun.inputs.includes(slide.id)) this.showOnly(pendingRun);
    });
    onAddress(deps.viewer, () => {
      this.linked = deps.viewer.slide ? readAddress("overlay") : [];
      this.showLinked();
    });
    deps.store.watch(["runs", "pipelines"], () => this.linked.length > 0 && this.showLinked());
  }

  onChange(listener: () => void): void {
    this.listeners.add(listener);
  }

  outputsOf(run: Run): Output[] {
    return overlaysOf(run, this.deps.store.state.pipelines);
  }

  isShown(run: Run, output: Output): boolean {
    return this.active.has(overlayKey(run, output));
  }

  get shown(): OverlaySource[] {
    return [...this.active.values()].map(({ source }) => source);
  }

  /** Shows a run's overlays and hides all others. */
  showOnly(run: Run): void {
    const outputs = this.outputsOf(run);
    if (outputs.length === 0) return;
    this.hideAll();
    for (const output of outputs) this.show(run, output);
  }

  /** Like `showOnly`, but waits until the run's slide is open. */
  showOnceOpen(run: Run): void {
    this.pendingRun = run;
  }

  show(run: Run, output: Output): void {
    void this.add(overlaySource(run, output, this.deps.store.state.pipelines));
  }

  hide(run: Run, output: Output): void {
    this.remove(overlayKey(run, output));
  }

  /** Hides all overlays. If none is visible, restores the last ones or shows those of the newest run. */
  toggle(runs: readonly Run[]): void {
    if (this.active.size > 0) return this.hideAll();
    const newest = runs.find((run) => this.outputsOf(run).length > 0);
    if (this.last.length > 0) for (const source of this.last) void this.add(source);
    else if (newest) this.showOnly(newest);
    else this.deps.notices.show("No results to show yet. Start an analysis first.");
  }

  private async add(source: OverlaySource, style?: OverlayStyle): Promise<void> {
    const { key, kind } = source;
    const { slide } = this.deps.store.state;
    if (this.active.has(key) || !slide) return;
    if (slide.image) return this.deps.notices.show("Analysis results belong to the file's first image.");
    const colour = kind === "mask" ? (style?.colour ?? LegendCard.colours[0]) : undefined;
    const opacity = style?.opacity ?? (colour === undefined ? OPACITY.overlay : OPACITY.mask);
    const card = new LegendCard(
      source,
      { opacity, colour },
      {
        setOpacity: (to) => this.setOpacity(key, to),
        setColour: (to) => this.setColour(key, to),
        hide: () => this.remove(key),
      },
    );
    const overlay: ActiveOverlay = { source, card, opacity, colour, generation: 0 };
    this.active.set(key, overlay);
    this.element.append(card.element);
    this.notify();
    try {
      if (kind === "shapes") return await this.showShapes(overlay);
      const image = await this.load(source);
      if (this.active.get(key) !== overlay) return;
      overlay.image = image;
      await this.draw(overlay);
    } catch (thrown) {
      if (this.active.get(key) !== overlay) return;
      this.remove(key);
      const problem = asProblem(thrown, "the node");
      this.deps.notices.show(`The overlay cannot be shown: ${problem.detail}. ${problem.retryable ? "Try again." : problem.remedy}`, "warn");
    }
  }

  private remove(key: string): void {
    const overlay = this.active.get(key);
    if (!overlay) return;
    this.active.delete(key);
    overlay.card.element.remove();
    this.last = [overlay.source];
    removeImage(overlay);
    this.notify();
  }

  private showLinked(): void {
    const sources = this.linkableSources();
    if (!sources) return;
    for (const entry of this.linked.splice(0)) {
      const [key, percent, hex] = entry.split(",");
      const source = sources.find((candidate) => candidate.key === key);
      const opacity = Math.min(1, Math.max(0.05, Number(percent) / 100 || OPACITY.mask));
      if (source) void this.add(source, { opacity, colour: LegendCard.colours.find((colour) => colour === `#${hex}`) });
      else if (linkResults() !== undefined) this.deps.notices.show("The analysis result is not shown, because the link is incomplete.", "warn");
      else this.deps.notices.show("The link's analysis result is not shown, because it is not among your recent analyses.", "warn");
    }
    this.updateAddress();
  }

  /** The overlays that the address can name, or `undefined` while they are loading. */
  private linkableSources(): OverlaySource[] | undefined {
    const { runs, slide, pipelines } = this.deps.store.state;
    const guestResults = linkResults();
    if (!slide) return undefined;
    if (guestResults !== undefined) return parseOverlaySources(guestResults);
    const runsOnSlide = pipelines && runs?.filter(({ inputs }) => inputs.includes(slide.id));
    return runsOnSlide?.flatMap((run) => this.outputsOf(run).map((output) => overlaySource(run, output, pipelines)));
  }

  private updateAddress(): void {
    const entries = [...this.active].map(([key, { opacity, colour }]) =>
      [key, Math.round(opacity * 100), ...(colour ? [colour.slice(1)] : [])].join(","),
    );
    // A slide that closes because the login has ended keeps its address.
    if (this.deps.store.state.slide) writeAddress(this.deps.viewer, { overlay: entries });
  }

  private hideAll(): void {
    const all = this.shown;
    for (const { key } of all) this.remove(key);
    if (all.length > 0) this.last = all;
  }

  private async showShapes(overlay: ActiveOverlay): Promise<void> {
    const { key, material, token } = overlay.source;
    const shapes = await loadShapes(this.deps.downloads, material, token, (read) => {
      overlay.card.showShapes(read);
      return this.active.get(key) === overlay;
    });
    if (this.active.get(key) !== overlay) return;
    overlay.handle = addShapeOverlay(this.deps.viewer, shapes, overlay.opacity);
    overlay.card.element.removeAttribute("aria-busy");
  }

  private async load({ material, token }: OverlaySource): Promise<ImageBitmap> {
    const file = await this.deps.downloads.read(material, IMAGE_BYTES_MAX, token);
    if (file) return createImageBitmap(file);
    throw new Problem(
      413,
      "too_large",
      "The image is too large",
      "it is too large to display on the slide",
      "Download it.",
    );
  }

  private async draw(overlay: ActiveOverlay): Promise<void> {
    const { source, card, image, colour } = overlay;
    const { slide } = this.deps.store.state;
    if (!image || !slide) return;
    const generation = (overlay.generation += 1);
    const blob = await drawOverlay(slide, image, downsampleOf(source.geometry, image), colour);
    if (generation !== overlay.generation || this.active.get(source.key) !== overlay) return;
    removeImage(overlay);
    overlay.url = URL.createObjectURL(blob);
    overlay.handle = this.deps.viewer.addOverlay(overlay.url, overlay.opacity, () => card.element.removeAttribute("aria-busy"));
  }

  private setOpacity(key: string, opacity: number): void {
    const overlay = this.active.get(key);
    if (!overlay) return;
    overlay.opacity = opacity;
    overlay.handle?.setOpacity(opacity);
    this.updateAddress();
  }

  private setColour(key: string, colour: string): void {
    const overlay = this.active.get(key);
    if (!overlay) return;
    overlay.colour = colour;
    this.updateAddress();
    void this.draw(overlay);
  }

  private notify(): void {
    setVisible(this.element, this.active.size > 0);
    this.updateAddress();
    for (const listener of this.listeners) listener();
  }
}

function removeImage(overlay: ActiveOverlay): void {
  overlay.handle?.remove();
  if (overlay.url !== undefined) URL.revokeObjectURL(overlay.url);
}
