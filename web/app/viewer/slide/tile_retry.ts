// Requests failed tiles again, which OpenSeadragon would leave empty.

import type OpenSeadragon from "openseadragon";
import { DAMAGED } from "../../pixels/tile_source.ts";

const RETRY_DELAY_MS = 1_000;
/** A replica may be repaired, or another may return. */
const DAMAGED_DELAY_MS = 10_000;

export class TileRetry {
  /** Why a tile has failed. The entry stays while the tile is tried again. */
  readonly failures = new WeakMap<OpenSeadragon.Tile, "damaged" | "missing">();
  private readonly missing = new Set<OpenSeadragon.Tile>();
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly osd: OpenSeadragon.Viewer) {
    this.watch(osd);
    osd.addHandler("close", () => osd.navigator?.element.removeAttribute("data-incomplete"));
    if (osd.navigator) this.watch(osd.navigator);
  }

  now(): void {
    const tiles = [...this.missing];
    for (const tile of tiles) {
      tile.exists = true;
      tile.unload(true); // It may be marked as loaded despite being empty.
    }
    this.clear();
    if (tiles.length === 0) return;
    // An idle view counts as complete once all tiles have loaded or failed, so a plain redraw would request nothing.
    this.osd.world.update(true);
    this.osd.navigator?.world.update(true);
  }

  clear(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.missing.clear();
  }

  private watch(viewer: OpenSeadragon.Viewer): void {
    viewer.addHandler("tile-load-failed", ({ tile, message }) => {
      this.fail(tile, message.startsWith(DAMAGED));
    });
    // This is the only way to detect a tile that was downloaded but could not be prepared for drawing.
    for (const event of ["tile-loaded", "tile-unloaded"] as const) {
      viewer.addHandler(event, ({ tile }) => {
        if (!tile.exists) this.fail(tile, false);
        else if (event === "tile-loaded") this.failures.delete(tile);
      });
    }
  }

  private fail(tile: OpenSeadragon.Tile, isDamaged: boolean): void {
    this.failures.set(tile, isDamaged ? "damaged" : "missing");
    this.osd.forceRedraw();
    if (tile.tiledImage?.viewer !== this.osd) this.osd.navigator?.element.toggleAttribute("data-incomplete", true);
    if (isDamaged) setTimeout(() => this.osd.isOpen() && this.add(tile), DAMAGED_DELAY_MS);
    else this.add(tile);
  }

  private add(tile: OpenSeadragon.Tile): void {
    this.missing.add(tile);
    this.timer ??= setTimeout(() => this.now(), RETRY_DELAY_MS);
  }
}
