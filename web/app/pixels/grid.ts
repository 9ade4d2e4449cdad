// Geometry of a slide's tile grid, in coordinates where the image is 1 wide.

import type { Level } from "../api/types.ts";

export interface Box {
  x: number;
  y: number;
  width: number;
  height: number;
}

export type GridLevel = Pick<Level, "width" | "height" | "tile_width" | "tile_height" | "columns" | "rows">;

export class Grid {
  /** @param levels largest first, as in the API */
  constructor(private readonly levels: readonly GridLevel[]) {
    if (levels.length === 0) throw new Error("a slide has at least one level");
  }

  get count(): number {
    return this.levels.length;
  }

  level(index: number): GridLevel {
    const level = this.levels[index];
    if (level === undefined) throw new RangeError(`the slide has no level ${index}`);
    return level;
  }

  /** Size relative to level 0, from 0 to 1. */
  scale(index: number): number {
    return this.level(index).width / this.level(0).width;
  }

  /** The tile's size in pixels, excluding padding beyond the image's edge. */
  pixels(index: number, column: number, row: number): { width: number; height: number } {
    const level = this.level(index);
    return {
      width: Math.max(0, Math.min(level.tile_width, level.width - column * level.tile_width)),
      height: Math.max(0, Math.min(level.tile_height, level.height - row * level.tile_height)),
    };
  }

  /** The tile's bounds. Scanners round level sizes, so each axis is scaled separately. */
  box(index: number, column: number, row: number): Box {
    const level = this.level(index);
    const pixels = this.pixels(index, column, row);
    const across = 1 / level.width;
    const down = this.aspect / level.height;
    return {
      x: column * level.tile_width * across,
      y: row * level.tile_height * down,
      width: pixels.width * across,
      height: pixels.height * down,
    };
  }

  /** The tile that holds the point, the nearest one for points outside. */
  at(index: number, x: number, y: number): { column: number; row: number } {
    const level = this.level(index);
    const within = (value: number, end: number): number => Math.min(Math.max(Math.floor(value), 0), end - 1);
    return {
      column: within((x * level.width) / level.tile_width, level.columns),
      row: within((y * level.height) / this.aspect / level.tile_height, level.rows),
    };
  }

  has(index: number, column: number, row: number): boolean {
    const level = this.levels[index];
    return level !== undefined && column >= 0 && row >= 0 && column < level.columns && row < level.rows;
  }

  /** Height for a width of 1. */
  private get aspect(): number {
    return this.level(0).height / this.level(0).width;
  }
}
