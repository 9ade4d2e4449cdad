// Manages the analysis overlays on the slide, and their legends.

import { Problem, asProblem } from "../api/problem.ts";
import type { Output, Run } from "../api/work.ts";
import { h, setShown } from "../dom.ts";
import type { Downloads } from "../live/downloads.ts";
import type { State, Store } from "../live/store.ts";
import { downsampleOf, drawOverlay, isMask, isOverlay } from "../pixels/overlay.ts";
import type { Laid, SlideViewer } from "../viewer/slide_viewer.ts";
import { LegendCard } from "./legend_card.ts";
import type { Notices } from "./notices.ts";

const PICTURE_MAX = 100e6;
const OPACITY = { mask: 0.4, overlay: 0.8 };

interface Shown {
  run: Run;
  output: Output;
  card: LegendCard;
  opacity: number;
  colour: string | undefined;
  picture?: ImageBitmap;
  laid?: Laid;
  url?: string;
  /** Incremented on each redraw, so that stale results are discarded. */
  turn: number;
}

export interface OverlayParts {
  store: Store<State>;
  viewer: SlideViewer;
  downloads: Downloads;
  notices: Notices;
}

export class Overlays {
  /** The legend. It is inside the viewer area, so that it stays visible in full screen. */
  readonly element = h("section", { class: "legend glass", "aria-label": "Overlays", hidden: true });
  private readonly shown = new Map<string, Shown>();
  /** The most recently hidden overlays, which `toggle` restores. */
  private last: { run: Run; output: Output }[] = [];
  private wanted: Run | undefined;
  private readonly listeners = new Set<() => void>();

  constructor(private readonly parts: OverlayParts) {
    parts.store.watch(["slide"], ({ slide }) => {
      this.hideAll();
      this.last = [];
      const { wanted } = this;
      if (slide === undefined || wanted === undefined) return;
      this.wanted = undefined;
      if (wanted.inputs.includes(slide.id)) this.showAlone(wanted);
    });
  }

  onChange(listener: () => void): void {
    this.listeners.add(listener);
  }

  isShown(run: Run, output: Output): boolean {
    return this.shown.has(keyOf(run, output));
  }

  /** Shows a run's overlays and hides all others. */
  showAlone(run: Run): void {
    const outputs = run.outputs.filter(isOverlay);
    if (outputs.length === 0) return;
    this.hideAll();
    for (const output of outputs) void this.show(run, output);
  }

  /** Like `showOnly`, but waits until the run's slide is open. */
  showOnceOpen(run: Run): void {
    this.wanted = run;
  }

  async show(run: Run, output: Output): Promise<void> {
    const key = keyOf(run, output);
    const { slide } = this.parts.store.state;
    if (this.shown.has(key) || !slide) return;
    const colour = isMask(output) ? LegendCard.colours[0] : undefined;
    const opacity = colour === undefined ? OPACITY.overlay : OPACITY.mask;
    const card = new LegendCard(
      run,
      output,
      { opacity, colour },
      {
        fade: (to) => this.fade(key, to),
        tint: (to) => this.tint(key, to),
        hide: () => this.hide(run, output),
      },
    );
    const shown: Shown = { run, output, card, opacity, colour, turn: 0 };
    this.shown.set(key, shown);
    this.element.append(card.element);
    this.tell();
    try {
      const picture = await this.load(output.material);
      if (this.shown.get(key) !== shown) return;
      shown.picture = picture;
      await this.draw(shown);
    } catch (thrown) {
      if (this.shown.get(key) !== shown) return;
      this.hide(run, output);
      const problem = asProblem(thrown, "the node");
      this.parts.notices.tell(`The overlay cannot be shown: ${problem.detail}`, "warn");
    }
  }

  hide(run: Run, output: Output): void {
    const key = keyOf(run, output);
    const shown = this.shown.get(key);
    if (!shown) return;
    this.shown.delete(key);
    shown.card.element.remove();
    this.last = [{ run, output }];
    lift(shown);
    this.tell();
  }

  /** Hides all overlays. If none is visible, restores the last ones or shows those of the newest run. */
  toggle(runs: readonly Run[]): void {
    if (this.shown.size > 0) return this.hideAll();
    const newest = runs.find((run) => run.outputs.some(isOverlay));
    if (this.last.length > 0) for (const { run, output } of this.last) void this.show(run, output);
    else if (newest) this.showAlone(newest);
    else this.parts.notices.tell("No results to show yet. Start an analysis first.");
  }

  private hideAll(): void {
    const all = [...this.shown.values()];
    for (const { run, output } of all) this.hide(run, output);
    if (all.length > 0) this.last = all;
  }

  private async load(id: string): Promise<ImageBitmap> {
    const file = await this.parts.downloads.read(id, PICTURE_MAX);
    if (file) return createImageBitmap(file);
    throw new Problem(
      413,
      "too_large",
      "The image is too large",
      "it is too large to display on the slide",
      "Download it.",
    );
  }

  private async draw(shown: Shown): Promise<void> {
    const { run, output, card, picture, colour } = shown;
    const { slide } = this.parts.store.state;
    if (!picture || !slide) return;
    const turn = (shown.turn += 1);
    const blob = await drawOverlay(slide, picture, downsampleOf(run.result, output, picture), colour);
    if (turn !== shown.turn || this.shown.get(keyOf(run, output)) !== shown) return;
    lift(shown);
    shown.url = URL.createObjectURL(blob);
    shown.laid = this.parts.viewer.lay(shown.url, shown.opacity, () => card.element.removeAttribute("aria-busy"));
  }

  private fade(key: string, opacity: number): void {
    const shown = this.shown.get(key);
    if (!shown) return;
    shown.opacity = opacity;
    shown.laid?.fade(opacity);
  }

  private tint(key: string, colour: string): void {
    const shown = this.shown.get(key);
    if (!shown) return;
    shown.colour = colour;
    void this.draw(shown);
  }

  private tell(): void {
    setShown(this.element, this.shown.size > 0);
    for (const listener of this.listeners) listener();
  }
}

function keyOf(run: Run, output: Output): string {
  return `${run.id}/${output.name}`;
}

function lift(shown: Shown): void {
  shown.laid?.remove();
  if (shown.url !== undefined) URL.revokeObjectURL(shown.url);
}
