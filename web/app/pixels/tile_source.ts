// OpenSeadragon tile source that loads from any available replica. OpenSeadragon numbers levels from the smallest, and
// the API from the largest.

import OpenSeadragon from "openseadragon";
import { Problem } from "../api/problem.ts";
import type { SlideInfo } from "../api/types.ts";
import { Grid } from "./grid.ts";
import { type PyramidLevel, pyramid } from "./pyramid.ts";
import { DEFAULT_TIMEOUTS, isDamage, type MaterialSource, RENDER_TIMEOUTS } from "./material_reader.ts";

/** Begins the message of a tile that is damaged. */
export const DAMAGED = "damaged";
/** The audit log counts a tile of a larger level as a viewing. */
const PREVIEW_SIDE_MAX = 4_096;

export interface TileRequest {
  /** Resolves to a function that hands the tile, or its failure, to OpenSeadragon. */
  start(): Promise<() => void>;
  /** OpenSeadragon asks again when it needs the tile. */
  cancel(): void;
}

export class SlideTileSource extends OpenSeadragon.TileSource {
  schedule = (_: OpenSeadragon.Tile, request: TileRequest): void => void request.start().then((handOver) => handOver());
  private readonly pyramid: readonly PyramidLevel[];
  private readonly grid: Grid;

  /**
   * @param query selects the plane and the colours
   * @param onUnusableProfile called if nodes cannot apply the scanner's colour profile
   */
  constructor(
    slide: SlideInfo,
    private readonly source: MaterialSource,
    private readonly query: URLSearchParams,
    private readonly onUnusableProfile: () => void,
  ) {
    const levels = pyramid(slide);
    const grid = new Grid(levels);
    const { width, height, tile_width: tileWidth, tile_height: tileHeight } = grid.level(0);
    super({ width, height, tileWidth, tileHeight, tileOverlap: 0, minLevel: 0, maxLevel: grid.count - 1 });
    this.pyramid = levels;
    this.grid = grid;
  }

  override getLevelScale(level: number): number {
    return this.grid.scale(this.apiLevel(level));
  }

  override getTileWidth(level: number): number {
    return this.grid.level(this.apiLevel(level)).tile_width;
  }

  override getTileHeight(level: number): number {
    return this.grid.level(this.apiLevel(level)).tile_height;
  }

  override getNumTiles(level: number): OpenSeadragon.Point {
    const { columns, rows } = this.grid.level(this.apiLevel(level));
    return new OpenSeadragon.Point(columns, rows);
  }

  override getTileBounds(level: number, x: number, y: number, isSource?: boolean): OpenSeadragon.Rect {
    if (isSource) {
      const { width, height } = this.grid.pixels(this.apiLevel(level), x, y);
      return new OpenSeadragon.Rect(0, 0, width, height);
    }
    const box = this.grid.box(this.apiLevel(level), x, y);
    return new OpenSeadragon.Rect(box.x, box.y, box.width, box.height);
  }

  // OpenSeadragon's types declare a tile as the return value, but its code uses a point.
  override getTileAtPoint(level: number, point: OpenSeadragon.Point): never {
    const { column, row } = this.grid.at(this.apiLevel(level), point.x, point.y);
    return new OpenSeadragon.Point(column, row) as never;
  }

  override tileExists(level: number, x: number, y: number): boolean {
    return this.grid.has(this.apiLevel(level), x, y);
  }

  override hasTransparency(): boolean {
    return false;
  }

  /** Returns only a path. The node is chosen at load time, so the tile's cache key does not depend on it. */
  override getTileUrl(level: number, x: number, y: number): string {
    const path = (this.pyramid[this.apiLevel(level)]?.tiles ?? "").replace("{col}", String(x)).replace("{row}", String(y));
    return String(this.query) ? `${path}${path.includes("?") ? "&" : "?"}${this.query}` : path;
  }

  override downloadTileStart(job: OpenSeadragon.ImageJob): void {
    const abort = new AbortController();
    job.userData.abort = abort;
    clearTimeout(job.jobId ?? undefined); // The request may wait, and has timeouts of its own.
    const succeed = (image: ImageBitmap): void => (abort.signal.aborted ? image.close() : job.finish(image, null, "imageBitmap"));
    const fail = (thrown: unknown): void => {
      if (abort.signal.aborted) return;
      job.fail(`${isDamage(thrown) ? DAMAGED : "missing"}: ${String(thrown)}`, null);
      if (thrown instanceof Problem && thrown.code === "bad_icc_profile") this.onUnusableProfile();
    };
    const timeouts = this.isSlow(job.tile.level) ? RENDER_TIMEOUTS : DEFAULT_TIMEOUTS;
    this.schedule(job.tile, {
      start: () => this.source.bitmap(job.src, abort.signal, timeouts).then((image) => () => succeed(image), (thrown) => () => fail(thrown)),
      // `job.abort` would count as a failure, after which the tile stays empty.
      cancel: () => {
        abort.abort();
        job.tile.loading = false;
      },
    });
  }

  override downloadTileAbort(job: OpenSeadragon.ImageJob): void {
    (job.userData.abort as AbortController | undefined)?.abort();
  }

  /** Brings a tile into the browser's cache. A failure shows when the tile is needed. */
  prefetch(level: number, x: number, y: number, signal: AbortSignal): void {
    if (!this.isSlow(level)) this.source.blob(this.getTileUrl(level, x, y), signal).catch(() => undefined);
  }

  /** The tiles of all levels of up to this width, as far as nodes give them as a preview. */
  previewPaths(widthMax: number): string[] {
    const paths = [];
    for (let level = 0; level < this.grid.count; level += 1) {
      const { width, height, columns, rows } = this.grid.level(this.apiLevel(level));
      if ((level > 0 && width > widthMax) || Math.max(width, height) > PREVIEW_SIDE_MAX || this.isSlow(level)) break;
      for (let at = 0; at < columns * rows; at += 1) paths.push(this.getTileUrl(level, at % columns, Math.floor(at / columns)));
    }
    return paths;
  }

  private isSlow(level: number): boolean {
    return this.pyramid[this.apiLevel(level)]?.isSlow === true;
  }

  private apiLevel(level: number): number {
    return this.grid.count - 1 - level;
  }
}
