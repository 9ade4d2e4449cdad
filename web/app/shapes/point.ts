// A place on a slide.

/** In pixels of level 0, from the top left. */
export type Point = [x: number, y: number];
