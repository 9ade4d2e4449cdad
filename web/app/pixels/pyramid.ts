// The viewer's levels: the file's native levels, plus levels that a node renders.
//
// - Between levels that are a factor of four apart. Otherwise a scan at 20× would show its level of 5× at 10×.
// - Below the smallest native level, if that has many tiles. OpenSeadragon keeps the whole smallest level in memory, which
//   is 38,000 tiles for a flat file of 50,000 × 50,000 pixels.

import { Problem } from "../api/problem.ts";
import type { SlideInfo } from "../api/types.ts";
import type { GridLevel } from "./grid.ts";

/** Number of tiles that may stay in memory permanently. */
const SMALLEST_TILES_MAX = 256;
/** Slides with more tiles in their smallest level are not opened, because they would overload the browser. */
const OPENED_TILES_MAX = 4_096;
/** In pixels. At the largest downsample a tile covers 4096 × 4096 source pixels, which a node renders quickly. */
const RENDERED_TILE_SIZE = 256;
/** Native tile sizes on whose grid rendered levels stay, so that whole tiles make one. */
const KEPT_TILE_SIZES = { min: 200, max: 512 };
/** An overview with more tiles comes sooner if a node joins them. */
const OVERVIEW_TILES_MAX = 48;
/** Maximum halvings below a native level (a downsample of 16). Nodes reject much larger source regions. */
const HALVINGS_MAX = 4;
/** A rendered level is left out if a native one has at least this share of its width. */
const CLOSE_SHARE = 0.7;

/** Error code for a slide with no level small enough to display whole. */
export const NO_SMALL_LEVELS = "no_small_levels";

export interface PyramidLevel extends GridLevel {
  /** The path of a tile, with `{col}` and `{row}`. */
  tiles: string;
  /** Whether a node renders each tile from many native tiles, which is slow. */
  isSlow: boolean;
}

/** Returns the native and rendered levels, largest first. */
export function pyramid(slide: SlideInfo): PyramidLevel[] {
  const levels: PyramidLevel[] = [];
  for (const [index, native] of slide.levels.entries()) {
    levels.push({ ...native, tiles: slide.tiles.replace("{level}", String(index)), isSlow: false });
    const next = slide.levels[index + 1];
    // A downsample can be slightly below its nominal power of two.
    const halved = Math.floor(Math.log2(native.downsample) + 0.01);
    for (let below = 1; below <= HALVINGS_MAX; below += 1) {
      const keepsSize = below === 1 && native.tile_width >= KEPT_TILE_SIZES.min && native.tile_width <= KEPT_TILE_SIZES.max;
      const level = renderedLevel(slide, halved + below, keepsSize ? joinedTileSize(native) : RENDERED_TILE_SIZE);
      if (next ? next.width >= CLOSE_SHARE * level.width : smallestTiles(levels) <= SMALLEST_TILES_MAX) break;
      levels.push({ ...level, isSlow: below > 1 });
    }
  }
  const overview = slide.levels.at(-1);
  if (overview && slide.levels.length > 1 && overview.width === levels.at(-1)?.width && smallestTiles(levels) > OVERVIEW_TILES_MAX) {
    const joined = renderedLevel(slide, Math.round(Math.log2(overview.downsample)), joinedTileSize(overview));
    if (joined.tile_width > overview.tile_width && Math.abs(joined.width - overview.width) <= 1) levels.splice(-1, 1, { ...joined, isSlow: false });
  }
  return levels;
}

/** A request costs the browser more than the pixels of a small tile do. */
function joinedTileSize({ tile_width: size }: GridLevel): number {
  return size >= KEPT_TILE_SIZES.min && 2 * size <= KEPT_TILE_SIZES.max ? 2 * size : size;
}

/** Returns a problem if the slide's smallest level is too large to open. */
export function checkPyramid(slide: SlideInfo): Problem | undefined {
  if (smallestTiles(pyramid(slide)) <= OPENED_TILES_MAX) return undefined;
  const smallest = slide.levels.at(-1);
  return new Problem(
    422,
    NO_SMALL_LEVELS,
    "The slide has no low-resolution levels",
    `its smallest level has ${smallest?.width} × ${smallest?.height} pixels, which is too large to display`,
    "Convert it to a pyramidal TIFF and upload it again. You can still download this file.",
  );
}

function smallestTiles(levels: readonly GridLevel[]): number {
  const smallest = levels.at(-1);
  return smallest ? smallest.columns * smallest.rows : 0;
}

/** A Deep Zoom level, `halvings` below the slide's level 0. */
function renderedLevel({ id, width, height, image, tiles }: SlideInfo, halvings: number, tileSize: number): Omit<PyramidLevel, "isSlow"> {
  // Deep Zoom counts from a single pixel up: as many levels as it takes to halve the longer side down to 1.
  const top = Math.ceil(Math.log2(Math.max(width, height)));
  const base = deepZoomPath({ id, tiles });
  // Rounding up once gives the same result as rounding up after each halving.
  const side = (of: number): number => Math.ceil(of / 2 ** halvings);
  return {
    width: side(width),
    height: side(height),
    tile_width: tileSize,
    tile_height: tileSize,
    columns: Math.ceil(side(width) / tileSize),
    rows: Math.ceil(side(height) / tileSize),
    tiles: `${base}/${top - halvings}/{col}_{row}.jpg?tile_size=${tileSize}&overlap=0${image ? `&image=${image}` : ""}`,
  };
}

export function deepZoomPath({ id, tiles }: Pick<SlideInfo, "id" | "tiles">): string {
  return tiles.startsWith("/t/") ? tiles.replace(/\/-\/tiles\/.*/, "/-/dzi") : `/dzi/${id}_files`;
}
