// Whether the screen shows the scan. The sign, the hatching, "Seen", the trail and saved pictures all follow this one state.

import type OpenSeadragon from "openseadragon";
import type { TileRetry } from "./tile_retry.ts";

/** The place of a tile that has failed. */
export interface Gap {
  /** In widths of the slide. */
  bounds: OpenSeadragon.Rect;
  isDamaged: boolean;
}

export interface ViewState {
  name: "loading" | "sharp" | "incomplete";
  gaps: Gap[];
  /** Whether each tile has arrived or failed. */
  isSettled: boolean;
  /** False for a compared slide that is moved out of its pane. */
  showsSlide: boolean;
}

export const LOADING: ViewState = { name: "loading", gaps: [], isSettled: false, showsSlide: false };
export const BESIDE_THE_SLIDE: ViewState = { name: "sharp", gaps: [], isSettled: true, showsSlide: false };

export function viewStateOf(
  tiles: OpenSeadragon.Tile[],
  failures: TileRetry["failures"],
  holes: OpenSeadragon.Rect[],
): ViewState {
  if (tiles.length === 0) return LOADING;
  const lacking = tiles.filter((tile) => !tile.loaded || !tile.exists);
  const gaps = lacking
    .filter((tile) => failures.has(tile))
    .map((tile) => ({ bounds: tile.bounds, isDamaged: failures.get(tile) === "damaged" }));
  const isSettled = gaps.length === lacking.length;
  gaps.push(...holes.map((bounds) => ({ bounds, isDamaged: true })));
  if (gaps.length > 0) return { name: "incomplete", gaps, isSettled, showsSlide: true };
  return { name: isSettled ? "sharp" : "loading", gaps, isSettled, showsSlide: true };
}

/** Undefined for a sharp view. */
export function viewWarning({ name, gaps }: ViewState): string | undefined {
  if (name === "sharp") return undefined;
  if (name === "loading") return "Loading: not sharp yet";
  return `Incomplete: the hatched parts ${gaps.every(({ isDamaged }) => isDamaged) ? "are damaged" : "have not loaded"}`;
}
