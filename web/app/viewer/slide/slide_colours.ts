// A viewer's plane, channels, colour profile and adjustments. Nodes apply the first three. Adjustments are applied once to
// each tile, so panning costs no more, and overlays keep the colours of their legend.

import { signal } from "@preact/signals";
import type OpenSeadragon from "openseadragon";
import type { SlideInfo } from "../../api/types.ts";
import { type Adjustment, NEUTRAL, adjust, isNeutral } from "../../pixels/adjustment.ts";
import type { MaterialSource } from "../../pixels/material_reader.ts";
import { type PlaneSelection, defaultSelection, selectionQuery } from "../../pixels/plane_selection.ts";
import { SlideTileSource } from "../../pixels/tile_source.ts";
import { raise } from "../../signals.ts";

/** Limits the work while a slider is dragged. */
const REDRAW_DELAY_MS = 60;
const RELOAD_DELAY_MS = 200;

export type ProfileState = "on" | "off" | "absent" | "unusable";

/** By default, for a slide as it opens. */
export function tileQuery(slide: SlideInfo, selection = defaultSelection(slide), appliesProfile = Boolean(slide.icc)): URLSearchParams {
  const query = selectionQuery(slide, selection);
  if (appliesProfile) query.set("icc", "srgb");
  return query;
}

export class SlideColours {
  adjustment = NEUTRAL;
  profile: ProfileState = "absent";
  selection: PlaneSelection = { z: 0, t: 0, channels: [] };
  readonly revision = signal(0);
  private current: { slide: SlideInfo; source: MaterialSource } | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private reloadTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly osd: OpenSeadragon.Viewer) {
    osd.addHandler("tile-invalidated", async (event) => {
      if (isNeutral(this.adjustment) || !(event.tiledImage.source instanceof SlideTileSource)) return;
      const context = (await event.getData("context2d")) as CanvasRenderingContext2D | undefined;
      if (!context) return;
      const image = context.getImageData(0, 0, context.canvas.width, context.canvas.height);
      adjust(image.data, this.adjustment);
      context.putImageData(image, 0, 0);
      await event.setData(context, "context2d");
    });
  }

  /** Each slide starts unadjusted, so that nobody judges a stain with the settings of another. */
  open(slide: SlideInfo, source: MaterialSource, selection = defaultSelection(slide)): SlideTileSource {
    this.current = { slide, source };
    this.selection = selection;
    this.adjustment = NEUTRAL;
    this.profile = slide.icc ? "on" : "absent";
    return this.tileSource(slide, source);
  }

  close(): void {
    clearTimeout(this.timer);
    clearTimeout(this.reloadTimer);
    this.current = this.timer = this.reloadTimer = undefined;
  }

  setAdjustment(adjustment: Adjustment): void {
    this.adjustment = adjustment;
    raise(this.revision);
    this.timer ??= setTimeout(() => {
      this.timer = undefined;
      void this.osd.requestInvalidate();
    }, REDRAW_DELAY_MS);
  }

  setSelection(selection: PlaneSelection): void {
    this.selection = selection;
    raise(this.revision);
    this.reloadTimer ??= setTimeout(() => {
      this.reloadTimer = undefined;
      this.reload();
    }, RELOAD_DELAY_MS);
  }

  setProfile(state: ProfileState): void {
    if (!this.current || state === this.profile) return;
    this.profile = state;
    raise(this.revision);
    this.reload();
  }

  private reload(): void {
    if (!this.current) return;
    const tileSource = this.tileSource(this.current.slide, this.current.source);
    this.osd.addTiledImage({ tileSource, index: 0, replace: true });
  }

  private tileSource(slide: SlideInfo, source: MaterialSource): SlideTileSource {
    const query = tileQuery(slide, this.selection, this.profile === "on");
    return new SlideTileSource(slide, source, query, () => this.current?.slide === slide && this.setProfile("unusable"));
  }
}
