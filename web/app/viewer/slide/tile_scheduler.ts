// Decides when tiles are fetched: first those that make the view sharp, then the navigator's, then the ring around the view.
//
// By itself, OpenSeadragon loads every coarser level too, and cancels nothing.

import type OpenSeadragon from "openseadragon";
import { type TileRequest, SlideTileSource } from "../../pixels/tile_source.ts";

type Tile = OpenSeadragon.Tile;

/**
 * A full-HD screen fits into one round trip. More would delay the first tiles. Without HTTP/2 a browser sends six to a
 * node, and its queue makes the node seem slow.
 */
const LOADING_MAX = location.protocol === "https:" ? 64 : 24;
/** Without a graphics card, drawing after each tile takes the time that the others need. A still view collects them. */
const COLLECT_MS = 250;
/** The screen is blank without the backdrop. */
const COLLECT_BACKDROP_MS = 100;
const IDLE_AFTER_MS = 300;
const REMEMBERED_MAX = 2_000;

export class TileScheduler {
  private source: SlideTileSource | undefined;
  private inView = new Set<Tile>();
  private sharpLevel = 0;
  private isInFrame = false;
  private isMoving = false;
  private readonly waiting = new Map<Tile, TileRequest>();
  private readonly loading = new Map<Tile, TileRequest>();
  private readonly arrived: (() => void)[] = [];
  /** Paths that the browser's cache should have. */
  private readonly fetched = new Set<string>();
  private collectTimer: ReturnType<typeof setTimeout> | undefined;
  private idleTimer: ReturnType<typeof setTimeout> | undefined;
  private ring = new AbortController();

  constructor(private readonly osd: OpenSeadragon.Viewer) {
    osd.world.addHandler("add-item", ({ item: { source } }) => {
      if (source instanceof SlideTileSource) this.switchTo(source);
    });
    osd.addHandler("close", () => this.switchTo(undefined));
    osd.addHandler("animation-start", () => void (this.isMoving = true));
    osd.addHandler("animation-finish", () => void (this.isMoving = false));
    // Each frame goes through the tiles in view, from the sharpest level on, and then asks for the missing ones.
    osd.addHandler("update-tile", ({ tiledImage, tile }) => {
      if (tiledImage.source !== this.source) return;
      if (!this.isInFrame) {
        [this.sharpLevel, this.inView, this.isInFrame] = [tile.level, new Set(), true];
        queueMicrotask(() => this.endFrame());
      }
      this.inView.add(tile);
    });
  }

  private switchTo(source: SlideTileSource | undefined): void {
    this.cancel(() => true);
    this.handOver();
    this.ring.abort();
    [this.source, this.inView] = [source, new Set()];
    if (!source) return;
    source.schedule = (tile, request) => {
      this.waiting.set(tile, request);
      if (!this.isInFrame) this.startWanted();
    };
  }

  private endFrame(): void {
    this.isInFrame = false;
    this.cancel((tile) => !this.inView.has(tile) && !this.isBackdrop(tile) && !this.isForNavigator(tile));
    this.startWanted();
  }

  private cancel(isUnwanted: (tile: Tile) => boolean): void {
    for (const requests of [this.waiting, this.loading]) {
      for (const [tile, request] of requests) if (isUnwanted(tile) && requests.delete(tile)) request.cancel();
    }
  }

  /** Its level keeps the screen from being blank. */
  private isBackdrop(tile: Tile): boolean {
    return tile.level === this.source?.getClosestLevel() && !this.isForNavigator(tile);
  }

  private isForNavigator(tile: Tile): boolean {
    return tile.tiledImage?.viewer !== this.osd;
  }

  /** The tiles that make the view sharp. */
  sharpTiles(): Tile[] {
    return [...this.inView].filter(({ level }) => level === this.sharpLevel);
  }

  private startWanted(): void {
    const sharp = this.sharpTiles();
    this.start((tile) => this.isBackdrop(tile));
    this.start((tile) => tile.level === this.sharpLevel && !this.isForNavigator(tile));
    // A coarser level stands in for a tile that has failed.
    if (sharp.some(({ exists }) => !exists)) this.start((tile) => this.inView.has(tile));
    clearTimeout(this.idleTimer);
    if (sharp.length === 0 || sharp.some(({ loading }) => loading)) return this.ring.abort();
    this.start((tile) => this.isForNavigator(tile));
    this.idleTimer = setTimeout(() => this.fetchRing(), IDLE_AFTER_MS);
  }

  private start(isWanted: (tile: Tile) => boolean): void {
    for (const [tile, request] of this.waiting) {
      if (this.loading.size >= LOADING_MAX) return;
      if (!isWanted(tile)) continue;
      this.waiting.delete(tile);
      this.loading.set(tile, request);
      void request.start().then((handOver) => {
        if (this.loading.get(tile) === request) this.loading.delete(tile);
        this.arrived.push(handOver);
        this.startWanted();
        if (this.loading.size === 0 || this.isMoving) this.handOver();
        else this.collectTimer ??= setTimeout(() => this.handOver(), this.isBackdrop(tile) ? COLLECT_BACKDROP_MS : COLLECT_MS);
      });
    }
  }

  private handOver(): void {
    clearTimeout(this.collectTimer);
    this.collectTimer = undefined;
    for (const handOver of this.arrived.splice(0)) handOver();
  }

  private fetchRing(): void {
    const { source, sharpLevel: level, fetched } = this;
    if (this.ring.signal.aborted) this.ring = new AbortController();
    if (fetched.size > REMEMBERED_MAX) fetched.clear();
    const sharp = this.sharpTiles();
    for (const tile of sharp) fetched.add(tile.getUrl());
    for (const [x, y] of sharp.flatMap(({ x, y }) => [[x - 1, y], [x + 1, y], [x, y - 1], [x, y + 1]] as const)) {
      if (!source?.tileExists(level, x, y) || fetched.has(source.getTileUrl(level, x, y))) continue;
      fetched.add(source.getTileUrl(level, x, y));
      source.prefetch(level, x, y, this.ring.signal);
    }
  }
}
