// The slides that are compared with the open one. Keeps their views together, and the comparison in the address.

import { signal } from "@preact/signals";
import { OpenMaterial } from "../../live/open_material.ts";
import { EMPTY, Store } from "../../live/store.ts";
import { api, health, isGuest, tokens } from "../../services.ts";
import { raise, whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import { PANES_MAX, readAddress } from "../../view_address.ts";
import type { Pane } from "./pane.tsx";
import type { Position } from "../slide/position_encoding.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import { onAddress, writeAddress } from "../slide/url_fragment.ts";
import { type Alignment, formatAlignment, fromViews, initialAlignment, inverse, mapPosition, parseAlignment } from "../compare/alignment.ts";
import type { PaneGroup } from "./pane_group.ts";

const MATERIAL_ID = /^[a-z0-9-]{1,64}$/;

/** Side by side and moved together or separately, or one over the other. */
export type Mode = "together" | "separate" | "over";

export class Comparison {
  panes: Pane[] = [];
  mode: Mode = "together";
  readonly revision = signal(0);
  private readonly main: SlideViewer;
  /** Where each viewer was when they were last brought together. One that is elsewhere has been moved by the user. */
  private readonly placed = new WeakMap<SlideViewer, Position>();

  constructor(private readonly group: PaneGroup) {
    this.main = group.main.viewer;
    this.watch(this.main);
    whenChanged(this.main.stops, () => this.mode === "separate" && this.updateAddress());
    onAddress(this.main, () => this.restore());
  }

  add(id: string): void {
    if (this.panes.length === PANES_MAX) return;
    this.createPane(id);
    this.changed();
  }

  remove(pane: Pane): void {
    this.closePane(pane);
    if (this.panes.length === 0) this.mode = "together";
    this.changed();
  }

  /** After moving separately, the views as they are become the alignment, unless `keepViews` is false. */
  setMode(mode: Mode, keepViews = true): void {
    if (keepViews) for (const pane of this.panes) pane.alignment = this.currentAlignment(pane);
    this.mode = mode;
    this.changed();
    this.moveOthers(this.main);
  }

  align(pane: Pane, alignment: Alignment): void {
    pane.alignment = alignment;
    this.placePane(pane);
    this.changed();
  }

  setOpacity(pane: Pane, percent: number): void {
    pane.opacity = percent;
    this.changed();
  }

  private createPane(id: string): Pane {
    const pane = this.group.createPane(new OpenMaterial(api, new Store({ ...EMPTY }), health, tokens, isGuest));
    const { viewer, open } = pane;
    open.store.watch(["slide"], ({ slide }) => (slide ? viewer.show(slide, open.source, undefined) : viewer.slide && viewer.close()));
    open.open(id);
    this.panes.push(pane);
    whenChanged(viewer.slideRevision, () => {
      const { slide, position } = this.main;
      if (viewer.slide && slide && position) this.align(pane, pane.alignment ?? initialAlignment(slide, viewer.slide, position));
    });
    whenChanged(viewer.stops, () => this.mode === "separate" && this.updateAddress());
    this.watch(viewer);
    return pane;
  }

  private closePane(pane: Pane): void {
    this.panes = this.panes.filter((other) => other !== pane);
    this.group.activate(this.group.main);
    pane.close();
  }

  private watch(viewer: SlideViewer): void {
    whenChanged(viewer.revision, () => {
      const [now, before] = [viewer.drawnPosition, this.placed.get(viewer)];
      if (!now || (before && isSameView(now, before))) return;
      // The navigator and the address move the open slide. Any other inactive viewer has only been resized.
      this.moveOthers(viewer === this.main ? viewer : this.group.active.viewer);
    });
    // Stops another viewer that is still moving, which would override this input.
    for (const event of ["pointerdown", "wheel", "focusin"]) {
      viewer.element.addEventListener(event, () => this.moveOthers(viewer), { capture: true, passive: true });
    }
  }

  private moveOthers(moved: SlideViewer): void {
    const position = moved.drawnPosition;
    if (!position || this.mode === "separate") return;
    this.placed.set(moved, position);
    const alignment = this.panes.find(({ viewer }) => viewer === moved)?.alignment;
    if (alignment) this.place(this.main, mapPosition(inverse(alignment), position));
    for (const pane of this.panes) if (pane.viewer !== moved) this.placePane(pane);
  }

  private placePane({ viewer, alignment }: Pane): void {
    const position = this.mode === "separate" ? this.main.position : this.main.drawnPosition;
    if (alignment && position) this.place(viewer, mapPosition(alignment, position));
  }

  private place(viewer: SlideViewer, position: Position): void {
    viewer.place(position);
    this.placed.set(viewer, position);
  }

  private currentAlignment(pane: Pane): Alignment | undefined {
    const [from, to] = [this.main.position, pane.viewer.position];
    return this.mode === "separate" && from && to ? fromViews(from, to) : pane.alignment;
  }

  private restore(): void {
    const given = this.main.slide ? readAddress("with").map((entry) => entry.split(",")) : [];
    const entries = given.filter(([id = ""]) => MATERIAL_ID.test(id)).slice(0, PANES_MAX);
    if (entries.length < given.length) notices.show("Some slides of the link are left out: it is damaged, or names more than four.", "warn");
    if (entries.map(([id]) => id).join() !== this.panes.map(({ id }) => id).join()) {
      for (const pane of this.panes) this.closePane(pane);
    }
    const [mode] = entries.length > 0 ? readAddress("compare") : [];
    this.mode = mode === "over" || mode === "separate" ? mode : "together";
    for (const [index, [id = "", opacity = "", ...alignment]] of entries.entries()) {
      const pane = this.panes[index] ?? this.createPane(id);
      if (/^\d+$/.test(opacity)) pane.opacity = Math.min(100, Number(opacity));
      pane.alignment = parseAlignment(alignment) ?? pane.alignment;
      this.placePane(pane);
    }
    this.changed();
  }

  private updateAddress(): void {
    writeAddress(this.main, this.inAddress);
  }

  get inAddress(): Record<string, string[]> {
    const entries = this.panes.map((pane) => {
      const alignment = this.currentAlignment(pane);
      return [pane.id, Math.round(pane.opacity), ...(alignment ? [formatAlignment(alignment)] : [])].join(",");
    });
    return { with: entries, compare: this.mode === "together" ? [] : [this.mode] };
  }

  private changed(): void {
    if (this.mode === "over") this.group.activate(this.group.main);
    this.updateAddress();
    raise(this.revision);
  }
}

function isSameView(a: Position, b: Position): boolean {
  return Math.hypot(a.x - b.x, a.y - b.y, a.zoom / b.zoom - 1, a.rotation - b.rotation) < 1e-6;
}
