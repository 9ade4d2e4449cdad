// Encodes the view in the URL fragment, so that a copied link opens the same view.

export interface Position {
  /** Centre in pixels of level 0. */
  x: number;
  y: number;
  /** Screen pixels per pixel of level 0. */
  zoom: number;
  /** Degrees clockwise, 0 up to 360. */
  rotation: number;
}

/** Rounds to a tenth of a degree, from 0 up to 360. */
export function normalRotation(degrees: number): number {
  return (((Math.round(degrees * 10) % 3600) + 3600) % 3600) / 10;
}

export function formatPosition(position: Position): string {
  const zoom = Number(position.zoom.toPrecision(4));
  const rotation = normalRotation(position.rotation);
  const turned = rotation === 0 ? "" : `&rotation=${rotation}`;
  return `#x=${Math.round(position.x)}&y=${Math.round(position.y)}&zoom=${zoom}${turned}`;
}

/** Returns undefined for an invalid position, such as one from an edited or truncated link. */
export function parsePosition(hash: string): Position | undefined {
  const values = new URLSearchParams(hash.replace(/^#/, ""));
  const number = (key: string): number => {
    const text = values.get(key);
    return text === null || text.trim() === "" ? Number.NaN : Number(text);
  };
  const position = { x: number("x"), y: number("y"), zoom: number("zoom"), rotation: number("rotation") };
  if (Number.isNaN(position.rotation)) position.rotation = 0;
  const usable = Object.values(position).every(Number.isFinite) && position.zoom > 0;
  return usable ? position : undefined;
}
